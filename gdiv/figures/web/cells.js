// The data of report_map.py: the values, doubts and positions of the cells of the ice.
"use strict";
const byId = (id) => document.getElementById(id);
const toBytes = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
const data = JSON.parse(byId("data").textContent);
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

function degreesOf(cell) {
  const last = data.degrees[0].length - 1;
  const [x, y] = centreOf(cell).map((place, axis) => (last * place) / data.size[axis]);
  const mix = (list, at) => list[Math.floor(at)] * (1 - (at % 1)) + list[Math.ceil(at)] * (at % 1);
  const [east, north] = data.degrees.map((rows) => mix(rows.map((row) => mix(row, x)), y));
  return [((east + 540) % 360) - 180, north];
}

// Largest of 1, 2, 5, 10, 20 ... up to a limit.
function roundStep(limit) {
  const decade = 10 ** Math.floor(Math.log10(limit));
  return decade * ([5, 2].find((factor) => factor * decade <= limit) ?? 1);
}
