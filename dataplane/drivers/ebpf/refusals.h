/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: takes what the programs have counted in bpf/observe/refusals.h. Thread: dataplane/drivers/ebpf/ebpf.h. */
#pragma once

#include "dataplane/drivers/ebpf/ebpf.h"

/* Packets that a policy has refused alike. */
struct ebpf_refusal {
	uint64_t from_service, to_service; /* as plan_service_key(); 0: none */
	struct ip_addr from, to;           /* none: the table had no room for them */
	uint16_t port;
	uint8_t protocol;
	bool client;        /* of a published port */
	const char *reason; /* static; NULL: the table had no room for the services either */
	uint64_t packets;
	int64_t first_ns, last_ns; /* of the monotonic clock */
};
typedef void (*ebpf_refusal_fn)(void *arg, const struct ebpf_refusal *r);

/* Calls fn for all that was counted since the last call, also while no daemon ran. */
void ebpf_refusals_take(struct ebpf *e, ebpf_refusal_fn fn, void *arg);
