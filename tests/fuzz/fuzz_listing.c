/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The elements that the kernel lists for a set, and the text of a transaction. A first byte below the number of sets
 * selects one, and the rest are its elements; any other input is text.
 */
#include <stdint.h>
#include <stdlib.h>

#include "base/core/mem.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/drivers/nft/rules.h"

static const char declared[] = "table ip t {\n"
			       "set a { type ipv4_addr; flags interval; }\n"
			       "set b { type ipv6_addr . ipv6_addr; flags interval; }\n"
			       "set c { type ifname . ipv4_addr . ether_addr; }\n"
			       "map d { type inet_proto . inet_service : verdict; }\n"
			       "map e { type mark : ipv4_addr . inet_service; }\n"
			       "}\n";

static unsigned any_device(const char *name)
{
	return *name != '\0';
}

static bool compiles(struct compiler *c, const char *text)
{
	struct compiled out = { 0 };
	struct mesh_err err = { 0 };
	int rc = compile(c, text, &out, &err);
	if (out.lines.len != out.batch.n || (rc && !*err.msg))
		abort();
	compiled_fini(&out);
	return !rc;
}

/* What is taken for an element of ours can be written again. */
static void elements(struct compiler *c, const char *set, const void *p, size_t n)
{
	struct listed l = { .type = map_get(&c->sets, set) };
	struct rules none = { 0 }, found = { 0 };
	struct buf text = { 0 };
	const struct nlattr *a = p;
	for (int left = (int)n; mnl_attr_ok(a, left); left -= (int)MNL_ALIGN(a->nla_len), a = mnl_attr_next(a))
		listed_take(&l, a);
	(void)listed_format(&l, set, &found.elems);
	rules_change_text("ip t", &none, &found, &text);
	if (!compiles(c, buf_str(&text)))
		abort();
	buf_fini(&text);
	rules_fini(&found);
	listed_fini(&l);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct compiler c = { any_device };
	if (!n || n > 65536)
		return 0;
	if (!compiles(&c, declared))
		abort();
	bool text = p[0] >= c.sets.count;
	/* The copy is aligned. */
	CLEAN_FREE void *copy = text ? xstrndup((const char *)p, n) : xmemdup(p + 1, n - 1);
	if (text)
		(void)compiles(&c, copy);
	else
		elements(&c, (char[]){ (char)('a' + p[0]), '\0' }, copy, n - 1);
	compiler_fini(&c);
	return 0;
}
