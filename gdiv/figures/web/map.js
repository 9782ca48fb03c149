// Draw the map: scene, colours, hatching, arrows, centreline, chosen point and scale.
const INK = "#1b2a3a";
const ARROW_GAP = 26; // screen pixels, as are the next two; all chosen by eye
const HATCH_GAP = 6;
const LONGEST_SCALE = 130;
const DIRECTIONS = 255; // of an arrow; the next value means that a cell has none
const canvas = byId("map");
const pen = canvas.getContext("2d");
const [scene, colourCells, doubtCells] = [new Image(), new Image(), new Image()];
const state = { view: data.views[0], period: 0, cell: -1, zoom: 1, centre: [0, 0] };

const shownLayer = () => state.view.layers[state.period];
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
  pen.fillText(metres < 1000 ? `${metres} m` : `${metres / 1000} km`, 14, y - 5);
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
  if (numbers[state.cell] >= 0) {
    pen.beginPath();
    pen.arc(...toScreen(centreOf(state.cell)), 7, 0, 2 * Math.PI);
    strokeOutlined(3, "#ff4060");
  }
  drawScale();
  showReadout(data.readings[shownLayer().reading], state.cell, toScreen(centreOf(state.cell)));
}
