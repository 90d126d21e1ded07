/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the driver's tables for TCP shortcuts (bpf/tunnel/shortcut.h). Thread: dataplane/drivers/ebpf/ebpf.h. */
#pragma once

#include "bpf/abi.h"
#include "dataplane/drivers/ebpf/ebpf.h"

struct ebpf_shortcuts;
typedef void (*ebpf_bulk_fn)(void *arg, const struct abi_stream *stream);

/* Removes the shortcuts of an earlier daemon. NULL: errno says why not. */
struct ebpf_shortcuts *ebpf_shortcuts_open(struct ebpf *e, ebpf_bulk_fn fn, void *arg);
void ebpf_shortcuts_close(struct ebpf_shortcuts *s); /* open shortcuts stay */
/* Sets what programs send by shortcuts, and whether they receive by them. */
void ebpf_shortcuts_allow(struct ebpf *e, enum abi_shortcuts_for out, bool in);

/* The descriptor is readable when programs have reported streams. Reading calls fn for each. */
int ebpf_shortcuts_fd(const struct ebpf_shortcuts *s);
void ebpf_shortcuts_read(struct ebpf_shortcuts *s);

/* If the kernel has no memory for an entry, its stream stays in the tunnel. */
void ebpf_shortcut_set(struct ebpf_shortcuts *s, const struct abi_offer *offer, enum abi_shortcut_state state);
struct abi_shortcut ebpf_shortcut_get(const struct ebpf_shortcuts *s, const struct abi_stream *stream);
void ebpf_shortcut_del(struct ebpf_shortcuts *s, const struct abi_stream *stream);

/* The link by which programs send to a node; 0: the VXLAN device sends there. */
unsigned ebpf_link_to(const struct ebpf *e, const struct ip_addr *node);
