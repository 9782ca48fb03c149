// Runs on a click and when the tab changes. It shows the time series nearest to the last click, if
// there is one within reach. `connect_series` in interactive.py passes the variables.
if (cb_obj.event_name == "tap") plot.tags = [cb_obj.x, cb_obj.y]
const m = of_tab[tabs.active], [px, py] = plot.tags
let nearest = -1, least = reach[m] * reach[m]
for (let i = 0; i < x[m].length; i++) {
  const distance = (x[m][i] - px) ** 2 + (y[m][i] - py) ** 2
  if (distance < least) { least = distance; nearest = i }
}
const found = nearest >= 0
mark.data = {x: [found ? x[m][nearest] : px], y: [found ? y[m][nearest] : py]}
if (found) {
  const n = start[m].length
  const speed = Array.from(speeds[m].slice(nearest * n, (nearest + 1) * n))
  const error = Array.from(errors[m].slice(nearest * n, (nearest + 1) * n))
  lines.data = {
    start: Array.from(start[m]), end: Array.from(end[m]), speed: speed,
    low: speed.map((v, i) => v - error[i]), high: speed.map((v, i) => v + error[i]),
    flagged: Array.from(flags[m].slice(nearest * n, (nearest + 1) * n)),
  }
  const drawn = [...speed, ...lines.data.high].filter(isFinite)
  plot.y_range.end = Math.max(max_speed, ...drawn.map(v => headroom * v))
  const [east, north] = [x[m][nearest].toFixed(0), y[m][nearest].toFixed(0)]
  plot.title.text = `${labels[m]}: speed over time\nat ${east} E, ${north} N`
} else {
  lines.data = {start: [], end: [], speed: [], low: [], high: [], flagged: []}
  plot.title.text = `${labels[m]}: no time series here`
}
