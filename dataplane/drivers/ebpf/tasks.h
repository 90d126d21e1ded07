/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the driver's tables for what parts/segments decides. Thread and errors: dataplane/drivers/ebpf/ebpf.h.
 * Sets: senders, members and networks are written whole. Set each one that is wanted, then ebpf_tasks_sweep() removes
 *       the others.
 */
#pragma once

#include "dataplane/drivers/ebpf/ebpf.h"

/* The host masquerades UDP from ip:port to the published port, so it gets the answers there. */
[[nodiscard]] int ebpf_set_sender(struct ebpf *e, const struct ip_addr *ip, uint16_t port, uint16_t published,
                                  struct mesh_err *err);

struct ebpf_segment {
	uint32_t vni;
	struct ip_addr broadcast;
	bool multicast, routers;
	const struct ip_addr *listeners; /* borrowed; ABI_MEMBERS at most */
	size_t n;
};
[[nodiscard]] int ebpf_set_segment(struct ebpf *e, const struct ebpf_segment *s, struct mesh_err *err);
/* The tasks in a network namespace, by its cookie, belong to the service at vip. */
[[nodiscard]] int ebpf_set_member(struct ebpf *e, uint64_t netns, const struct ip_addr *vip, struct mesh_err *err);
void ebpf_tasks_sweep(struct ebpf *e);

/* Tasks cannot connect a socket to this address, until ebpf_del_vip() or ebpf_set_vip() is called for it. */
[[nodiscard]] int ebpf_set_gone(struct ebpf *e, const struct ip_addr *ip, struct mesh_err *err);
/* Sockets that connect to ip go where those to f->vip do. Those of members go to ip while it runs, then are refused. */
[[nodiscard]] int ebpf_set_former(struct ebpf *e, const struct ip_addr *ip, const struct ebpf_former *f,
                                  struct mesh_err *err);
/* Does nothing if ebpf_set_gone() or ebpf_set_vip() was called for ip since. */
void ebpf_del_former(struct ebpf *e, const struct ip_addr *ip);
