// Buttons, legend, mouse, touch and keys of the map.
const MAX_ZOOM = Math.max(32, COLUMNS / 32, ROWS / 32); // a wide map, too, shows single cells
const CLICK_SLACK = 5; // screen pixels that a pointer may move during a click
const KEYS = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -COLUMNS, ArrowDown: COLUMNS };

function showLegend() {
  const { name, label, unit, low, high, gamma, colours } = state.view;
  const period = state.year === MEAN ? "" : `, ${data.years[state.year].period}`;
  byId("legend").textContent = `${label} (${unit})${period}`;
  const ramp = new ImageData(new Uint8ClampedArray(toBytes(colours)), 256);
  byId("ramp").getContext("2d").putImageData(ramp, 0, 0);
  byId("ticks").replaceChildren();
  for (const fraction of [0, 0.5, 1]) {
    append(byId("ticks"), "span", +(low + (high - low) * fraction ** (1 / gamma)).toPrecision(2));
  }
  byId("hatching").textContent =
    `Hatched: in doubt${low < 0 ? ", or within 2 sigma of zero" : ""}.` +
    (name === "v" ? " Arrows: mean flow." : "") +
    (data.line.length ? " Orange: centreline." : "");
}

function chooseLayer(view, year) {
  const hasYears = `annual_${view.name}` in data.layers;
  Object.assign(state, { view, year: hasYears ? year : MEAN });
  [...byId("views").children].forEach((button, index) => {
    button.setAttribute("aria-pressed", data.views[index] === view);
  });
  [...byId("years").children].forEach((button, index) => {
    button.setAttribute("aria-pressed", index + MEAN === state.year);
    button.disabled = !hasYears;
  });
  showLegend();
  paintCells();
  drawMap();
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
  const isTrusted = (cell) => valueAt("v", cell) >= 0 && !doubtsAt(cell).length;
  const middle = (cells) => cells[cells.length >> 1];
  return (
    middle(data.line.map(cellAt).filter(isTrusted)) ??
    middle([...numbers.keys()].filter(isTrusted)) ??
    cellAt(middle(data.line) ?? state.centre)
  );
}

function start() {
  byId("explorer").hidden = false;
  for (const view of data.views) {
    append(byId("views"), "button", view.label).onclick = () => chooseLayer(view, state.year);
  }
  const years = data.years.length ? ["Mean", ...data.years.map(({ year }) => year)] : [];
  years.forEach((label, index) => {
    append(byId("years"), "button", label).onclick = () => chooseLayer(state.view, index + MEAN);
  });
  byId("closer").onclick = () => moveTo(2 * state.zoom);
  byId("farther").onclick = () => moveTo(state.zoom / 2);
  byId("whole").onclick = () => moveTo(1);
  byId("opacity").oninput = scene.onload = window.onresize = drawMap;
  byId("opacity").parentNode.hidden = !data.scene;
  if (data.scene) scene.src = data.scene;
  listenToMap();
  moveTo(1);
  chooseLayer(state.view, MEAN);
  choosePoint(firstCell());
  listenToTable();
}

if (data.views.length && iceCount) start();
