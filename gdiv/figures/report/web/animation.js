// Plays the frames of animation.py. A year's button stops at that summer.
for (const figure of document.querySelectorAll("#motion")) {
  // Slower frames do not look like motion. The last one stays for two more, to mark the end.
  const MILLISECONDS = 350, REST = 2
  const frames = [...figure.querySelectorAll("svg")]
  const [play, ...buttons] = figure.querySelectorAll("button")
  let tick = 0, isPlaying = !matchMedia("(prefers-reduced-motion)").matches

  const show = () => {
    const shown = Math.min(tick, frames.length - 1)
    frames.forEach((frame, n) => frame.toggleAttribute("hidden", n != shown))
    buttons.forEach((button, n) => button.setAttribute("aria-pressed", n == shown))
    play.setAttribute("aria-pressed", isPlaying)
  }
  play.onclick = () => { isPlaying = !isPlaying; show() }
  buttons.forEach((button, n) => button.onclick = () => { tick = n; isPlaying = false; show() })
  setInterval(() => {
    if (isPlaying) { tick = (tick + 1) % (frames.length + REST); show() }
  }, MILLISECONDS)
  show()
}
