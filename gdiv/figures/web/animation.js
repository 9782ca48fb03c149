// Play the frames of animation.py. A year's button stops at that summer.
for (const figure of document.querySelectorAll("#motion")) {
  const MILLISECONDS = 350; // slower frames do not look like motion
  const REST = 2; // further turns of the last frame, which mark the end
  const frames = [...figure.querySelectorAll("svg")];
  const [play, ...years] = figure.querySelectorAll("button");
  let tick = 0;
  let timer = null;

  const show = (next) => {
    tick = next % (frames.length + REST);
    const shown = Math.min(tick, frames.length - 1);
    frames.forEach((frame, n) => frame.classList.toggle("waiting", n !== shown));
    years.forEach((button, n) => button.setAttribute("aria-pressed", n === shown));
  };
  const setPlaying = (isPlaying) => {
    clearInterval(timer);
    timer = isPlaying ? setInterval(() => show(tick + 1), MILLISECONDS) : null;
    play.textContent = isPlaying ? "Pause" : "Play";
  };
  play.onclick = () => setPlaying(!timer);
  years.forEach((button, n) => {
    button.onclick = () => {
      setPlaying(false);
      show(n);
    };
  });
  show(0);
}
