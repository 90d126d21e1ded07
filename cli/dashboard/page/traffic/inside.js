// SPDX-License-Identifier: GPL-2.0-or-later
// Tells the addresses of the cluster's networks from those of the outside.
import { cluster } from '../core/cluster.js';

/** @param {string[]} parts @param {number} radix @param {number} width */
const binary = (parts, radix, width) => parts.map(part => parseInt(part, radix).toString(2).padStart(width, '0')).join('');

/**
 * Returns 32 or 128 digits.
 * @param {string} ip
 */
function bitsOf(ip) {
	if (!ip.includes(':')) return binary(ip.split('.'), 10, 8);
	const [head, tail = ''] = ip.split('::').map(half => binary(half.split(':').filter(Boolean), 16, 16));
	return head.padEnd(128 - tail.length, '0') + tail;
}

/**
 * An address that a task has left belongs to no service, but is still inside.
 * @param {string} end an address, with or without a port; a name is never inside
 */
export function isInside(end) {
	const address = end.replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2');
	if (!/^\d+(\.\d+){3}$|^[\da-f]*:[\da-f:]+$/.test(address)) return false;
	const bits = bitsOf(address);
	return cluster.networks.filter(n => n.Driver === 'overlay').flatMap(n => n.IPAM?.Config ?? []).some(({ Subnet = '' }) => {
		const [ip, length] = Subnet.split('/'), net = bitsOf(ip);
		return net.length === bits.length && bits.startsWith(net.slice(0, Number(length)));
	});
}
