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
[[nodiscard]] int fw_survey_nft(struct nfnl *l, const char *mark, bool all, struct fw_tables *out);
/* Adds those of iptables-legacy. */
[[nodiscard]] int fw_survey_legacy(bool all, struct fw_tables *out);

/* Takes a step that was planned for t. */
[[nodiscard]] int fw_step_apply_nft(struct nfnl *l, const struct fw_table *t, const struct fw_step *s, const char *mark,
                                    struct mesh_err *err);
/* Takes the next step in the shared legacy table of a protocol, which it reads again under iptables' lock. */
[[nodiscard]] int fw_step_apply_legacy(bool six, const struct fw_wanted *w, struct mesh_err *err);

/* The decoders. Pure; their input is not trusted. fw_nft_take is the nfnl_fn for chains and rules of one family. */
struct fw_nft_reading {
	const char *mark;
	int family; /* NFPROTO_* */
	struct fw_tables *out;
	size_t first; /* in out, of this family's tables */
};
void fw_nft_take(void *arg, int type, const void *p, size_t n);
void fw_legacy_decode(const struct legacy_table *in, struct fw_tables *out);
