// Keyboard and screen readers: tables that scroll can be focused, and toggles of the menu have names.
document.addEventListener("DOMContentLoaded", () => {
  for (const table of document.querySelectorAll("main table"))
    if (table.scrollWidth > table.clientWidth) table.tabIndex = 0
  // On a phone a figure is small; a click opens it at its full size.
  for (const picture of document.querySelectorAll("article img"))
    if (!picture.closest("a")) {
      const link = Object.assign(document.createElement("a"), {href: picture.src})
      picture.replaceWith(link)
      link.append(picture)
    }
  for (const toggle of document.querySelectorAll("nav summary")) {
    const chapter = toggle.closest("li").querySelector("a").textContent.trim()
    toggle.setAttribute("aria-label", `pages of ${chapter}`)
  }
  for (const heading of document.querySelectorAll("main th"))
    if (!heading.textContent.trim()) heading.role = "presentation"
  document.querySelector(".bd-sidebar-primary").role = "complementary"
  document.querySelector(".search-button-field")?.removeAttribute("aria-label") // it has a text
})
// The map of notebook 07 is drawn later. Enter opens its tabs, and its slider gets a name.
document.addEventListener("keydown", event => {
  if (event.key == "Enter") event.composedPath()[0].closest(".bk-tab")?.click()
})
window.addEventListener("load", () => {
  if (!document.querySelector("[data-root-id]")) return
  const waiting = setInterval(() => {
    const slider = Bokeh.index.query_one(view => view.model.type == "Slider")
    const handle = slider?.shadow_el.querySelector("[role=slider]")
    if (!handle) return
    handle.ariaLabel = slider.model.title
    clearInterval(waiting)
  }, 200)
})
