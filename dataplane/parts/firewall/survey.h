/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads the outline of the machine's rules (ruleset.h) from the kernel, and changes our rules in shared tables.
 * Thread: one at a time; blocks for a few kernel round trips a table.
 * Errors: -errno; -EINTR or -EAGAIN if somebody changes the rules at the same time. The caller frees out in any case.
 */
#pragma once

#include "dataplane/netlink/legacy.h"
#include "dataplane/netlink/nfnl.h"
#include "dataplane/parts/firewall/ruleset.h"

/* Adds the tables of nftables that are not ours. Without all, only those that may concern clients get their rules. */
int fw_survey_nft(struct nfnl *l, const char *mark, bool all, struct fw_tables *out) MESH_MUST_CHECK;
/* Adds those of iptables-legacy. */
int fw_survey_legacy(bool all, struct fw_tables *out) MESH_MUST_CHECK;

/* Takes a step that was planned for t. */
int fw_step_apply_nft(struct nfnl *l, const struct fw_table *t, const struct fw_step *s, const char *mark,
                      struct mesh_err *err) MESH_MUST_CHECK;
/* Takes the next step in the shared legacy table of a protocol, which it reads again under iptables' lock. */
int fw_step_apply_legacy(bool six, const struct fw_wanted *w, struct mesh_err *err) MESH_MUST_CHECK;

/* The decoders. Pure; their input is not trusted. fw_nft_take is the nfnl_fn for chains and rules of one family. */
struct fw_nft_reading {
	const char *mark;
	int family; /* NFPROTO_* */
	struct fw_tables *out;
	size_t first; /* in out, of this family's tables */
};
void fw_nft_take(void *arg, int type, const void *p, size_t n);
void fw_legacy_decode(const struct legacy_table *in, struct fw_tables *out);
