/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a manager orders from a node, and the socket filter that follows from it. Nothing of it is stored. Pure.
 * Call:  the only argument of CAPTURE_CALL is a capture_order in JSON. The node sends whole records (base/net/capture.h),
 *        and each byte costs one credit. Any data from the manager makes it send its last counts and end the call.
 * Owner: an order owns what it holds (sch_clear).
 */
#pragma once

#include <linux/filter.h>

#include "base/core/id.h"
#include "base/core/schema.h"

#define CAPTURE_CALL "capture"

struct capture_order {
	service_id service;
	struct bytes
		filter; /* This is classic BPF for Ethernet frames, in little endian. Without it, all packets pass. */
};

extern const struct schema capture_order_schema;

/* Checks the filter's size. The kernel checks its instructions. */
[[nodiscard]] int capture_order_check(const struct capture_order *o, struct mesh_err *err);
/*
 * Returns the filter for a packet socket on all devices of a namespace. It passes a packet of the loopback device once,
 * and treats one without an Ethernet header as if it had one with zero addresses. The caller frees .filter.
 */
struct sock_fprog capture_order_program(const struct capture_order *o);
