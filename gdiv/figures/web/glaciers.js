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
