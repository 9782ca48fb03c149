// Keyboard and screen readers: tables that scroll can be focused, and toggles of the menu have names.
document.addEventListener("DOMContentLoaded", () => {
  for (const table of document.querySelectorAll("main table"))
    if (table.scrollWidth > table.clientWidth) table.tabIndex = 0
  // In a narrow column, a per cent sign stays on the line of its number.
  for (const cell of document.querySelectorAll("main td > p"))
    if (!cell.children.length) cell.textContent = cell.textContent.replaceAll(" %", "\u00a0%")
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
