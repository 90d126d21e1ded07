/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the tables of iptables-legacy and ip6tables-legacy, which are in no nftables ruleset.
 * Owner:  a struct legacy_table owns a copy of the kernel's entries; all zero is an empty one.
 * Thread: any; needs CAP_NET_ADMIN, blocks shortly.
 */
#pragma once

#include <net/if.h>
#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"

#define LEGACY_NAME_MAX 32
#define LEGACY_HOOKS 5

struct legacy_table {
	char name[LEGACY_NAME_MAX];
	bool six;
	uint32_t hooks; /* bits 1 << NF_INET_* */
	uint32_t first[LEGACY_HOOKS],
		last[LEGACY_HOOKS]; /* offsets of a built-in chain's first rule, and of its policy */
	uint32_t count, size;
	uint8_t *entries;
};
void legacy_table_fini(struct legacy_table *t);
/* -ENOENT: this namespace has no such table. */
[[nodiscard]] int legacy_read(bool six, const char *name, struct legacy_table *out);

#define LEGACY_VERDICT(code) (-(code) - 1) /* of NF_ACCEPT or NF_DROP */
struct legacy_entry {
	size_t next;                   /* offset of the next one */
	bool conditional;              /* it has other matches than out and comments */
	char out[IFNAMSIZ + 1];        /* as in "-o eth+" */
	char target[LEGACY_NAME_MAX];  /* "": a verdict or a jump; "ERROR": a chain begins, or the table ends */
	char chain[LEGACY_NAME_MAX];   /* the one that begins */
	char comment[LEGACY_NAME_MAX]; /* its beginning */
	int verdict;                   /* LEGACY_VERDICT(), or the offset to jump to */
};
/* Decodes the entry at an offset. False: it is not whole. Pure; the entries are not trusted. */
bool legacy_entry_get(const struct legacy_table *t, size_t at, struct legacy_entry *out);

/* Takes the lock of iptables, and returns its descriptor. -EAGAIN: somebody has it. */
[[nodiscard]] int legacy_lock(void);
/* "-o OUT", or with a comment "-m mark --mark MARK/MASK -m comment --comment COMMENT". */
struct legacy_rule {
	const char *out, *comment;
	uint32_t mark, mask;
	int verdict; /* as in struct legacy_entry */
};
/*
 * Writes t back to the kernel with a rule before the entry at an offset of a built-in chain, or without the entry
 * there. Counters are kept. The caller has had the lock since it read t.
 */
[[nodiscard]] int legacy_insert(const struct legacy_table *t, size_t at, const struct legacy_rule *r);
[[nodiscard]] int legacy_delete(const struct legacy_table *t, size_t at);

/* Has this namespace a table of that name? */
bool legacy_has(bool six, const char *table);
