// The panel of the chosen point: its values, and its speed in each year.
const CHART = { width: 320, height: 150, left: 36, top: 20, bottom: 128, labels: 6 };
const READOUT_GAP = 14; // screen pixels

function append(parent, name, text = "", attributes = {}) {
  const space = name === "svg" ? "http://www.w3.org/2000/svg" : parent.namespaceURI;
  const element = document.createElementNS(space, name);
  element.textContent = text;
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  return parent.appendChild(element);
}

// With the digits of format_value in maps/rounding.py, which follow the error.
function format({ value, error }, unit) {
  if (isNaN(value)) return "no value";
  if (isNaN(error)) return `${value.toFixed(1)} ${unit}`;
  const digits = error >= 10 ? 0 : Math.max(1, -Math.floor(Math.log10(Math.max(error, 0.001))));
  const [number, spread] = [value, Math.max(error, 10 ** -digits)].map((n) => n.toFixed(digits));
  return `${number.replace(/^-([0.]+)$/, "$1")} ± ${spread} ${unit}`;
}

function drawSeries(panel, cell) {
  const series = YEARS.map((reading) => {
    const { value, error, doubts } = lookUp(reading, cell);
    return { year: reading.year, speed: value, error: error || 0, isDoubted: doubts.length > 0 };
  });
  const measured = series.filter(({ speed }) => !isNaN(speed));
  if (!measured.length) return;
  const highest = Math.max(...measured.map(({ speed, error }) => speed + error)) || 1;
  const first = series[0].year;
  const span = series.at(-1).year - first + 1;
  const toX = (year) => CHART.left + ((year - first + 0.5) / span) * (CHART.width - CHART.left);
  const toY = (v) => CHART.bottom - (Math.max(v, 0) / highest) * (CHART.bottom - CHART.top);

  const chart = append(panel, "svg", "", { viewBox: `0 0 ${CHART.width} ${CHART.height}` });
  append(chart, "text", "speed in m/yr", { y: 10 });
  for (let tick = 0; tick <= highest; tick += roundStep(highest / 2)) {
    const y = toY(tick);
    append(chart, "path", "", { d: `M${CHART.left} ${y}H${CHART.width}`, stroke: "var(--rule)" });
    append(chart, "text", +tick.toPrecision(3), { x: CHART.left - 4, y: y + 4, "text-anchor": "end" });
  }
  for (let year = first; year < first + span; year += Math.ceil(span / CHART.labels)) {
    append(chart, "text", year, { x: toX(year), y: CHART.height - 6, "text-anchor": "middle" });
  }
  for (const { year, speed, error, isDoubted } of measured) {
    const stroke = isDoubted ? "var(--doubt)" : "var(--blue)";
    const d = `M${toX(year)} ${toY(speed - error)}V${toY(speed + error)}`;
    append(chart, "path", "", { d, stroke, "stroke-width": 2 });
    const fill = isDoubted ? "white" : stroke;
    append(chart, "circle", "", { cx: toX(year), cy: toY(speed), r: 3.5, stroke, fill });
  }
}

function showPoint(cell) {
  const panel = byId("point");
  panel.replaceChildren();
  if (!(numbers[cell] >= 0)) {
    append(panel, "h3", "Click a point on the ice");
    return;
  }
  const [east, north] = degreesOf(cell);
  const angle = (value, sides) => `${Math.abs(value).toFixed(5)}° ${sides[+(value < 0)]}`;
  append(panel, "h3", `${angle(north, "NS")}, ${angle(east, "EW")}`);
  const table = append(panel, "table");
  for (const reading of data.readings) {
    const found = lookUp(reading, cell);
    const row = append(table, "tr");
    append(row, "td", reading.label);
    const value = append(row, "td", format(found, reading.unit));
    if (!isNaN(found.value)) append(value, "div", found.doubts.join("; "), { class: "doubt" });
  }
  if (YEARS.length) append(panel, "p", data.yearError, { class: "muted" });
  drawSeries(panel, cell);
}

// The value beside the chosen point. On a phone, its panel is below the screen.
function showReadout(reading, cell, [x, y]) {
  const readout = byId("readout");
  const { clientWidth: width, clientHeight: height } = byId("map");
  readout.hidden = !(numbers[cell] >= 0 && x >= 0 && x <= width && y >= 0 && y <= height);
  const found = lookUp(reading, cell);
  const isDoubted = found.doubts.length && !isNaN(found.value);
  readout.textContent = format(found, reading.unit) + (isDoubted ? ", in doubt" : "");
  const left = Math.min(Math.max(x - readout.offsetWidth / 2, 0), width - readout.offsetWidth);
  const above = y - READOUT_GAP - readout.offsetHeight;
  const isCut = above < 0 || above + byId("map").getBoundingClientRect().top < 0;
  Object.assign(readout.style, { left: `${left}px`, top: `${isCut ? y + READOUT_GAP : above}px` });
}
