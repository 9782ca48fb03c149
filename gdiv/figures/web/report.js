// The data of report_map.py: the values, doubts and positions of the cells of the ice.
const [COLUMNS, ROWS] = data.cells;
const [MEAN] = data.readings;
const YEARS = data.readings.filter(({ year }) => year);

// Number of each cell among those of the ice; -1 beside the ice.
const iceBits = toBytes(data.ice);
let iceCount = 0;
const numbers = Int32Array.from({ length: COLUMNS * ROWS }, (_, cell) =>
  iceBits[cell >> 3] & (128 >> (cell & 7)) ? iceCount++ : -1,
);
const arrows = toBytes(data.arrows);
for (const reading of data.readings) {
  reading.values = new Float32Array(toBytes(reading.values).buffer);
  reading.errors = new Float32Array(toBytes(reading.errors).buffer);
  reading.flags = new Uint16Array(toBytes(reading.flags).buffer);
}

function lookUp(reading, cell) {
  const number = numbers[cell];
  const doubts = data.doubts.filter(([bit]) => reading.flags[number] & bit);
  return {
    value: reading.values[number] ?? NaN,
    error: reading.errors[number] ?? NaN,
    doubts: doubts.map(([, label]) => label),
  };
}

function cellAt([x, y]) {
  const column = Math.floor(x / data.step);
  const row = Math.floor(y / data.step);
  return column >= 0 && column < COLUMNS && row >= 0 && row < ROWS ? row * COLUMNS + column : -1;
}

// Middle of the pixel whose values a cell has.
function centreOf(cell) {
  const indices = [cell % COLUMNS, Math.floor(cell / COLUMNS)];
  return indices.map((index) => index * data.step + (data.step >> 1) + 0.5);
}

const degreesOf = (cell) => toDegrees(centreOf(cell).map((place, axis) => place / data.size[axis]));

// The panel of the chosen point: its values, and its speed in each year.
const CHART = { width: 320, height: 150, left: 36, top: 20, bottom: 128, labels: 6 };
const READOUT_GAP = 14; // screen pixels

// With the digits of format_value in maps/uncertainty.py, which follow the error.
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
  append(panel, "h3", formatDegrees(degreesOf(cell)));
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
  readout.textContent = format(found, reading.unit) + (isDoubted ? ", flagged" : "");
  const left = Math.min(Math.max(x - readout.offsetWidth / 2, 0), width - readout.offsetWidth);
  const above = y - READOUT_GAP - readout.offsetHeight;
  const isCut = above < 0 || above + byId("map").getBoundingClientRect().top < 0;
  Object.assign(readout.style, { left: `${left}px`, top: `${isCut ? y + READOUT_GAP : above}px` });
}

// Draw the map: scene, colours, hatching, arrows, centreline, stakes, chosen point and scale.
const ARROW_GAP = 26; // screen pixels, as are the next two; all chosen by eye
const HATCH_GAP = 6;
const LONGEST_SCALE = 130;
const DIRECTIONS = 255; // of an arrow; the next value means that a cell has none
const canvas = byId("map");
const pen = canvas.getContext("2d");
const [scene, colourCells, doubtCells] = [new Image(), new Image(), new Image()];
const state = { view: data.views[0], period: 0, cell: -1, zoom: 1, centre: [0, 0] };

// A view without years shows its only layer, and the chosen year is kept for the other views.
const shownPeriod = () => (state.view.layers.length > 1 ? state.period : 0);
const shownLayer = () => state.view.layers[shownPeriod()];
const screenSize = () => [canvas.clientWidth, canvas.clientHeight];
const magnification = () =>
  state.zoom * Math.min(...screenSize().map((side, axis) => side / data.size[axis]));
const toScreen = (place) =>
  place.map((at, axis) => (at - state.centre[axis]) * magnification() + screenSize()[axis] / 2);
const fromScreen = (place) =>
  place.map((at, axis) => (at - screenSize()[axis] / 2) / magnification() + state.centre[axis]);

// White with a dark edge, which shows on any colour.
function strokeOutlined(width, colour = "white") {
  Object.assign(pen, { strokeStyle: INK, lineWidth: width + 1.2 }).stroke();
  Object.assign(pen, { strokeStyle: colour, lineWidth: width }).stroke();
}

// Hatch the screen, keep the lines on cells in doubt, and put colours and scene behind them.
function drawLayers() {
  const [width, height] = screenSize();
  const box = (size) => [...toScreen([0, 0]), ...size.map((side) => side * magnification())];
  const cellBox = box(data.cells.map((count) => count * data.step));
  pen.save();
  pen.globalAlpha = byId("opacity").value / 100;
  pen.beginPath();
  for (let x = 0; x < width + height; x += HATCH_GAP) {
    pen.moveTo(x, 0);
    pen.lineTo(x - height, height);
  }
  const strokeStyle = state.view.isSigned ? INK : "white";
  Object.assign(pen, { strokeStyle, lineWidth: 0.8 }).stroke();
  pen.imageSmoothingEnabled = false;
  pen.globalCompositeOperation = "destination-in";
  pen.drawImage(doubtCells, ...cellBox);
  pen.globalCompositeOperation = "destination-over";
  pen.drawImage(colourCells, ...cellBox);
  Object.assign(pen, { globalAlpha: 1, imageSmoothingEnabled: true });
  if (scene.naturalWidth) pen.drawImage(scene, ...box(data.size));
  pen.restore();
}

function drawArrows() {
  const stride = Math.ceil(ARROW_GAP / magnification() / data.step) * data.step;
  const [left, top] = fromScreen([0, 0]).map((at) => Math.floor(at / stride) * stride);
  const [right, bottom] = fromScreen(screenSize());
  pen.beginPath();
  for (let y = top; y < bottom; y += stride) {
    for (let x = left; x < right; x += stride) {
      const cell = cellAt([x, y]);
      const turn = arrows[numbers[cell]] / DIRECTIONS;
      if (!(turn < 1)) continue;
      pen.save();
      pen.translate(...toScreen(centreOf(cell)));
      pen.rotate(2 * Math.PI * turn);
      for (const tail of [[-6, 0], [2, -2.5], [2, 2.5]]) {
        pen.moveTo(...tail);
        pen.lineTo(6, 0);
      }
      pen.restore();
    }
  }
  strokeOutlined(1.1);
}

function drawScale() {
  const metresPerPixel = data.pixel / magnification();
  const metres = roundStep(LONGEST_SCALE * metresPerPixel);
  const length = metres / metresPerPixel;
  const y = canvas.clientHeight - 16;
  pen.fillStyle = "#ffffffd0";
  pen.fillRect(8, y - 20, length + 12, 28);
  Object.assign(pen, { fillStyle: INK, font: "12px system-ui, sans-serif" });
  pen.fillRect(14, y, length, 3);
  pen.fillText(formatLength(metres), 14, y - 5);
}

function drawMap() {
  if (!canvas.clientWidth) return; // hidden, as in print
  [canvas.width, canvas.height] = screenSize().map((side) => side * devicePixelRatio);
  pen.scale(devicePixelRatio, devicePixelRatio);
  if (colourCells.complete && doubtCells.naturalWidth) drawLayers();
  drawGlaciers();
  if (state.view === data.views[0]) drawArrows();
  pen.beginPath();
  for (const place of data.line) pen.lineTo(...toScreen(place));
  strokeOutlined(1.4, "#f0a050");
  for (const place of data.stakes) {
    pen.beginPath();
    pen.arc(...toScreen(place), 3, 0, 2 * Math.PI);
    Object.assign(pen, { fillStyle: INK, strokeStyle: "white", lineWidth: 1 }).fill();
    pen.stroke();
  }
  if (numbers[state.cell] >= 0) {
    pen.beginPath();
    pen.arc(...toScreen(centreOf(state.cell)), 7, 0, 2 * Math.PI);
    strokeOutlined(3, "#ff4060");
  }
  drawScale();
  showReadout(data.readings[shownLayer().reading], state.cell, toScreen(centreOf(state.cell)));
}

// The glaciers of an atlas: their outlines and names, and links that zoom to them.
const glaciers = data.glaciers ?? [];
const LABEL_HEIGHT = 14; // screen pixels
const FILLED = 0.8; // part of the map that a chosen glacier spans

function drawGlaciers() {
  pen.beginPath();
  for (const ring of glaciers.flatMap(({ rings }) => rings)) {
    pen.moveTo(...toScreen(ring[0]));
    for (const place of ring) pen.lineTo(...toScreen(place));
  }
  Object.assign(pen, { strokeStyle: INK, lineWidth: 0.5 }).stroke();
  pen.save();
  Object.assign(pen, { font: "12px system-ui, sans-serif", textAlign: "center", fillStyle: INK });
  Object.assign(pen, { strokeStyle: "white", lineWidth: 3, lineJoin: "round" });
  const labels = [];
  for (const { name, centre, size } of glaciers) {
    const [middle, top] = toScreen([centre[0], centre[1] - size[1] / 2]);
    if (middle < 0 || middle > canvas.clientWidth || top < 0 || top > canvas.clientHeight) continue;
    const half = pen.measureText(name).width / 2;
    const x = Math.min(Math.max(middle, half), canvas.clientWidth - half);
    const y = top - LABEL_HEIGHT / 3;
    const overlaps = (other) =>
      Math.abs(other.x - x) < other.half + half && Math.abs(other.y - y) < LABEL_HEIGHT;
    if (labels.some(overlaps)) continue;
    labels.push({ x, y, half });
    pen.strokeText(name, x, y);
    pen.fillText(name, x, y);
  }
  pen.restore();
}

function showGlacier(hash) {
  const glacier = glaciers.find(({ key }) => `#${key}` === decodeURIComponent(hash));
  if (!glacier) return;
  const fitting = Math.min(...screenSize().map((side, axis) => side / glacier.size[axis]));
  moveTo((state.zoom * FILLED * fitting) / magnification(), glacier.centre);
  choosePoint(cellAt(glacier.point));
  byId("explorer").scrollIntoView();
}

function listenToTable() {
  for (const link of document.querySelectorAll('#glaciers a[href^="#"]')) {
    link.onclick = () => showGlacier(link.hash);
  }
  showGlacier(location.hash);
}

// Buttons, legend, mouse, touch and keys of the map.
const MAX_ZOOM = Math.max(32, COLUMNS / 32, ROWS / 32); // a wide map, too, shows single cells
const CLICK_SLACK = 5; // screen pixels that a pointer may move during a click
const KEYS = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -COLUMNS, ArrowDown: COLUMNS };

function showLegend() {
  const { ramp, isSigned } = state.view;
  byId("legend").textContent = shownLayer().title;
  byId("ramp").src = ramp;
  byId("ticks").replaceChildren();
  for (const tick of shownLayer().ticks) append(byId("ticks"), "span", tick);
  byId("hatching").textContent =
    `Hatched: flagged${isSigned ? ", or not significant" : ""}.` +
    (state.view === data.views[0] ? " Arrows: mean flow." : "") +
    (data.line.length ? " Orange: centreline." : "") +
    (data.stakes.length ? " Black dots: stakes." : "");
}

// The first period is the mean, and the others are the years.
function chooseLayer(view, period) {
  const hasYears = view.layers.length > 1;
  Object.assign(state, { view, period });
  [...byId("views").children].forEach((button, index) => {
    button.setAttribute("aria-pressed", data.views[index] === view);
  });
  [...byId("years").children].forEach((button, index) => {
    button.setAttribute("aria-pressed", index === shownPeriod());
    button.disabled = !hasYears;
  });
  showLegend();
  colourCells.src = shownLayer().image;
  doubtCells.src = shownLayer().hatching;
}

function choosePoint(cell) {
  state.cell = cell;
  showPoint(cell);
  drawMap();
}

function moveTo(zoom, centre = state.centre) {
  state.zoom = Math.min(Math.max(zoom, 1), MAX_ZOOM);
  const isWhole = state.zoom === 1;
  state.centre = data.size.map((side, axis) =>
    isWhole ? side / 2 : Math.min(Math.max(centre[axis], 0), side),
  );
  canvas.style.touchAction = isWhole ? "auto" : "none"; // a finger scrolls the page, or the map
  drawMap();
}

// Zoom to the chosen point, unless the map has been dragged away from it.
function zoomIn() {
  const place = centreOf(state.cell);
  const isShown = toScreen(place).every((at, axis) => at >= 0 && at <= screenSize()[axis]);
  moveTo(2 * state.zoom, numbers[state.cell] >= 0 && isShown ? place : state.centre);
}

function listenToMap() {
  const placeOf = (event) => [event.offsetX, event.offsetY];
  let grip = null;
  canvas.onpointerdown = (event) => {
    grip = { place: placeOf(event), centre: state.centre, hasMoved: false };
    canvas.setPointerCapture(event.pointerId);
  };
  canvas.onpointermove = (event) => {
    if (!grip) return;
    const shift = placeOf(event).map((at, axis) => at - grip.place[axis]);
    grip.hasMoved ||= Math.hypot(...shift) > CLICK_SLACK;
    if (!grip.hasMoved) return;
    moveTo(state.zoom, grip.centre.map((at, axis) => at - shift[axis] / magnification()));
  };
  canvas.onpointerup = (event) => {
    if (grip && !grip.hasMoved) choosePoint(cellAt(fromScreen(placeOf(event))));
    grip = null;
  };
  canvas.onpointercancel = () => (grip = null);
  canvas.ondblclick = (event) => moveTo(2 * state.zoom, fromScreen(placeOf(event)));
  canvas.onkeydown = (event) => {
    if (!(event.key in KEYS)) return;
    event.preventDefault();
    const next = state.cell + KEYS[event.key];
    if (numbers[next] >= 0) choosePoint(next);
  };
}

// The middle of the trusted cells of the centreline, or else of the trusted ice.
function firstCell() {
  const isTrusted = (cell) => {
    const { value, doubts } = lookUp(MEAN, cell);
    return value >= 0 && !doubts.length;
  };
  const middle = (cells) => cells[cells.length >> 1];
  return (
    middle(data.line.map(cellAt).filter(isTrusted)) ??
    middle([...numbers.keys()].filter((cell) => numbers[cell] >= 0 && isTrusted(cell))) ??
    cellAt(middle(data.line) ?? state.centre)
  );
}

function start() {
  byId("explorer").hidden = false;
  for (const view of data.views) {
    append(byId("views"), "button", view.label).onclick = () => chooseLayer(view, state.period);
  }
  const years = YEARS.length ? ["Mean", ...YEARS.map(({ year }) => year)] : [];
  years.forEach((label, index) => {
    append(byId("years"), "button", label).onclick = () => chooseLayer(state.view, index);
  });
  byId("closer").onclick = zoomIn;
  byId("farther").onclick = () => moveTo(state.zoom / 2);
  byId("whole").onclick = () => moveTo(1);
  byId("opacity").oninput = window.onresize = drawMap;
  scene.onload = colourCells.onload = doubtCells.onload = drawMap;
  byId("opacity").parentNode.hidden = !data.scene;
  if (data.scene) scene.src = data.scene;
  listenToMap();
  moveTo(1);
  chooseLayer(state.view, 0);
  choosePoint(firstCell());
  listenToTable();
}

if (data.views.length && iceCount) start();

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
