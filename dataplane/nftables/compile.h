/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   turns the text of a transaction (rules.h) into netlink messages, with libnftnl. The text is the part of the
 *         language of nft(8) that our rules use, and the kernel gets what nft would make of it
 *         (docs/decisions/dependencies.md). Nothing is read from the kernel.
 * Owner:  a struct compiler remembers the sets that earlier texts declared. All zero but ifindex is a new one.
 * Errors: MESH_E_INVALID for other text, with its line; -ENODEV for a device that is not there.
 */
#pragma once

#include "base/core/map.h"
#include "dataplane/nftables/batch.h"
#include "dataplane/nftables/value.h"

struct compiler {
	unsigned (*ifindex)(const char *device); /* 0: there is none */
	struct map sets;                         /* name -> struct set_type */
	bool integer_keys; /* offsets in a key have the type that nft gives them; compile_run sets it */
};
void compiler_fini(struct compiler *c);

struct compiled {
	struct batch batch;
	struct VEC(const char *) lines; /* for each message, where its line begins in the text */
};
void compiled_fini(struct compiled *c);

/* The caller frees out, also after an error. */
[[nodiscard]] int compile(struct compiler *c, const char *text, struct compiled *out, struct mesh_err *err);
/* Compiles text and commits it. err has the line that the kernel refused. */
[[nodiscard]] int compile_run(struct compiler *c, struct nfnl *l, const char *text, struct mesh_err *err);
/* The same for a text that declares all sets that it names. */
[[nodiscard]] int compile_once(struct nfnl *l, const char *text, struct mesh_err *err);
/* The same in the network namespace of the calling thread, which is not the machine's. compile_commits does not count it. */
[[nodiscard]] int compile_here(const char *text, struct mesh_err *err);
/* How many texts this process has committed. Each that changed something has raised the ruleset's generation by one. */
uint32_t compile_commits(void);
