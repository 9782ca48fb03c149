// Buttons, legend, mouse, touch and keys of the map.
const MAX_ZOOM = Math.max(32, COLUMNS / 32, ROWS / 32); // a wide map, too, shows single cells
const CLICK_SLACK = 5; // screen pixels that a pointer may move during a click
const KEYS = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -COLUMNS, ArrowDown: COLUMNS };

function showLegend() {
  const { ramp, ticks, isSigned } = state.view;
  byId("legend").textContent = shownLayer().title;
  byId("ramp").src = ramp;
  byId("ticks").replaceChildren();
  for (const tick of ticks) append(byId("ticks"), "span", tick);
  byId("hatching").textContent =
    `Hatched: in doubt${isSigned ? ", or within 2 sigma of zero" : ""}.` +
    (state.view === data.views[0] ? " Arrows: mean flow." : "") +
    (data.line.length ? " Orange: centreline." : "");
}

// The first period is the mean, and the others are the years.
function chooseLayer(view, period) {
  const hasYears = view.layers.length > 1;
  Object.assign(state, { view, period: hasYears ? period : 0 });
  [...byId("views").children].forEach((button, index) => {
    button.setAttribute("aria-pressed", data.views[index] === view);
  });
  [...byId("years").children].forEach((button, index) => {
    button.setAttribute("aria-pressed", index === state.period);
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
  byId("closer").onclick = () => moveTo(2 * state.zoom);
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
