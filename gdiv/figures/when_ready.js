// Runs once the map is drawn. `render_page` in interactive_page.py passes the variables.

// Screen readers and the keyboard.
document.querySelector("[data-root-id]").role = "main"
document.addEventListener("keydown", event => {
  if (event.key == "Enter") event.composedPath()[0].closest(".bk-tab")?.click()
})
for (const slider of sliders) {
  const handle = Bokeh.index.find_one(slider).shadow_el.querySelector("[role=slider]")
  handle.setAttribute("aria-label", slider.title)
}
// A mouse drags the map. A finger scrolls the page, which it could otherwise not leave.
if (matchMedia("(pointer: fine)").matches)
  for (const tool of pan_tools) tool.active = true
// A frame takes the height of the page. A page from another file must ask its parent for that.
new ResizeObserver(() => {
  const height = `${Math.ceil(document.body.getBoundingClientRect().height)}px`
  if (frameElement) frameElement.style.height = height
  else parent.postMessage({mapHeight: height}, "*")
}).observe(document.body)
