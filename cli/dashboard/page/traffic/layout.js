// SPDX-License-Identifier: GPL-2.0-or-later
// Places the boxes of the map in columns, callers to the left. A line that passes a column gets a place in it too.
import { groupBy } from '../core/cluster.js';

/**
 * @typedef {import('./graph.js').Box} Box
 * @typedef {import('./graph.js').Line} Line
 * @typedef {{x: number, y: number, width: number, height: number, column: number, left: Place[]}} Place y: of its middle; left: its neighbours there
 */

const SIZES = { clients: [104, 44], outside: [104, 44], port: [92, 32], service: [176, 64], container: [176, 44], peer: [176, 44], passage: [0, 8] };
const GAP_X = 92, GAP_NOTES = 170, GAP_PORTS = 56, GAP_Y = 26, MARGIN = 20;

/**
 * Each box is one column right of its rightmost caller. Of a circle of calls, the line that is farthest from the clients does not count.
 * @param {Box[]} boxes @param {Line[]} lines
 */
function columnsOf(boxes, lines) {
	const outgoing = groupBy(lines, l => l.from), called = new Set(lines.map(l => l.to));
	/** @type {Map<string, string[]>} the lines that count, by their callee */
	const callers = new Map(boxes.map(b => [b.id, []]));
	/** @param {string} id */
	const withCallers = id => {
		const all = new Set([id]);
		for (const one of all) callers.get(one)?.forEach(caller => all.add(caller));
		return all;
	};
	const nearestFirst = new Set();
	for (const root of [...boxes.filter(b => !called.has(b.id)), ...boxes])
		for (const id of nearestFirst.has(root.id) ? [] : nearestFirst.add(root.id)) outgoing.get(id)?.forEach(l => nearestFirst.add(l.to));
	for (const id of nearestFirst) {
		const before = withCallers(id);
		for (const { to } of outgoing.get(id) ?? []) if (!before.has(to)) callers.get(to)?.push(id);
	}

	const first = boxes.some(b => b.kind === 'port') ? 2 : boxes.some(b => b.kind === 'clients') ? 1 : 0;
	/** @type {Map<string, number>} */
	const columns = new Map(boxes.filter(b => b.kind === 'clients' || b.kind === 'port').map(b => [b.id, b.kind === 'port' ? 1 : 0]));
	/** @param {string} id @returns {number} */
	const columnOf = id => {
		const column = columns.get(id) ?? Math.max(first, ...(callers.get(id) ?? []).map(caller => columnOf(caller) + 1));
		columns.set(id, column);
		return column;
	};
	return columnOf;
}

/**
 * Puts places at the height of their left neighbours, as far as they do not overlap.
 * @param {Place[]} column
 */
function stack(column) {
	const wish = (/** @type {Place} */ p) => p.left.length ? p.left.reduce((sum, n) => sum + n.y, 0) / p.left.length : Number.MAX_VALUE;
	const sorted = [...column].sort((a, b) => wish(a) - wish(b)), wishing = sorted.filter(p => p.left.length);
	let bottom = -Infinity;
	for (const place of sorted) {
		const lowest = bottom + GAP_Y + place.height / 2;
		place.y = Math.max(place.left.length ? wish(place) : bottom === -Infinity ? 0 : lowest, lowest);
		bottom = place.y + place.height / 2;
	}
	const pushed = wishing.reduce((sum, p) => sum + p.y - wish(p), 0) / (wishing.length || 1);
	for (const place of sorted) place.y -= pushed;
}

/**
 * A line that goes to the left meets its boxes below their middle, apart from those that go to the right.
 * @param {Place[]} stops in neighbouring columns
 */
function route(stops) {
	const back = stops[1].column < stops[0].column, tip = back ? 2 : -2;
	const y = (/** @type {Place} */ p) => p.y + (back ? p.height / 3.5 : 0);
	const entry = (/** @type {Place} */ p) => p.x + (back ? p.width : 0), exit = (/** @type {Place} */ p) => p.x + (back ? 0 : p.width);
	const curves = stops.slice(1).map((next, i) => {
		const middle = (exit(stops[i]) + entry(next)) / 2;
		return `C${middle} ${y(stops[i])} ${middle} ${y(next)} ${entry(next) + tip} ${y(next)}${i < stops.length - 2 ? `H${exit(next)}` : ''}`;
	});
	const [a, b] = stops, label = stops.length > 2 ? { x: b.x + b.width / 2, y: y(b) } : { x: (exit(a) + entry(b)) / 2, y: (y(a) + y(b)) / 2 + (back ? 4 : 0) };
	return { path: `M${exit(a)} ${y(a)}${curves.join('')}`, ...label };
}

/** @param {Box[]} boxes @param {Line[]} lines */
export function layout(boxes, lines) {
	/** @type {Place[][]} */
	const columns = [];
	/** @param {keyof SIZES} kind @param {number} column */
	const add = (kind, column) => {
		const place = { x: 0, y: 0, width: SIZES[kind][0], height: SIZES[kind][1], column, left: /** @type {Place[]} */ ([]) };
		(columns[column] = columns[column] ?? []).push(place);
		return place;
	};
	const columnOf = columnsOf(boxes, lines), places = new Map(boxes.map(b => [b.id, add(b.kind, columnOf(b.id))]));
	const placeOf = (/** @type {string} */ id) => /** @type {Place} */ (places.get(id));
	const stops = lines.map(({ from, to }) => {
		const [left, right] = [placeOf(from), placeOf(to)].sort((a, b) => a.column - b.column), list = [left];
		for (let column = left.column + 1; column < right.column; column++) list.push(add('passage', column));
		list.push(right);
		list.slice(1).forEach((place, i) => place.left.push(list[i]));
		return left === placeOf(from) ? list : list.reverse();
	});
	const gap = lines.some(l => l.notes) ? GAP_NOTES : GAP_X;
	let x = MARGIN, edge = MARGIN;
	columns.forEach((column, i) => {
		const width = Math.max(...column.map(p => p.width));
		for (const place of column) Object.assign(place, { x, width: place.width || width });
		stack(column);
		edge = x + width;
		x = edge + (i === 0 && boxes.some(b => b.kind === 'port') && !lines.some(l => l.kind === 'drop' && placeOf(l.from).column === 0) ? GAP_PORTS : gap);
	});
	const all = columns.flat(), top = Math.min(...all.map(p => p.y - p.height / 2));
	for (const place of all) place.y += 2 * MARGIN - top;
	return { placeOf, routes: stops.map(route), width: edge + MARGIN, height: Math.max(...all.map(p => p.y + p.height / 2)) + 2 * MARGIN + 6 };
}
