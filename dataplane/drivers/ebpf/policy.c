// SPDX-License-Identifier: GPL-2.0-or-later
/* With whom the tasks of a service may begin a connection: the table "rules", and the flags of its tasks here. */
#include <arpa/inet.h>

#include "dataplane/drivers/ebpf/internal.h"

static uint64_t key_of(const struct abi_who *who)
{
	return who->w[0] | (uint64_t)who->w[1] << 32;
}

uint8_t policy_flags(const struct ebpf *e, const struct abi_endpoint *ep, const struct abi_endpoint *known)
{
	uint64_t own = key_of(&ep->who);
	const struct policy *r = hset_get(&e->policies, &own);

	if (r)
		return r->flags;
	return !e->policies_whole && known && key_of(&known->who) == own ? known->ruled : 0;
}

static struct abi_rule_key rule_key(uint64_t own, const struct ebpf_rule *r)
{
	struct abi_who who = who_of(r->who);
	struct abi_addr net = { .w = { who.w[0], who.w[1] } };
	uint32_t prefix = 128;

	if (!r->who) {
		net = ebpf_addr(&r->net);
		prefix = addr_prefix(&r->net, r->prefix);
	}
	return (struct abi_rule_key){ .prefix = 96 + prefix,
		                      .own = who_of(own),
		                      .kind = r->who ? (r->to ? RULE_TO_WHO : RULE_FROM_WHO)
		                                     : (r->to ? RULE_TO_ADDR : RULE_FROM_ADDR),
		                      .port = htons(r->port),
		                      .net = addr_masked(&net, prefix) };
}

struct places VEC(struct abi_endpoint_key);

/* Gives the flags to the service's tasks here, which are in mine from then on. */
static void put_flags(struct ebpf *e, uint64_t own, struct places *mine)
{
	HSET_FOREACH(&e->ifaces.entries, struct table_entry, en) {
		const struct abi_iface *i = (const void *)en->value;
		if (key_of(&i->who) == own)
			vec_push(mine, ((struct abi_endpoint_key){ .vni = i->vni, .ip = i->ip }));
	}
	for (size_t i = 0; i < mine->len; i++)
		endpoint_refresh(e, mine->data[i].vni, &mine->data[i].ip);
}

/* Lets all exchanges of datagrams be checked anew. */
static void check_again(struct ebpf *e, struct places *mine)
{
	if (!++e->runtime->rules)
		e->runtime->rules = 1;
	for (size_t i = 0; i < mine->len; i++)
		lru_purge_datagrams(e, &mine->data[i].ip);
	vec_fini(mine);
}

static bool is_in(const struct abi_rule_key *k, const struct ebpf_policy *w)
{
	for (size_t i = 0; i < w->n; i++) {
		struct abi_rule_key other = rule_key(w->own, &w->v[i]);
		if (memcmp(&other, k, sizeof(*k)) == 0)
			return true;
	}
	return false;
}

static void drop_others(struct ebpf *e, struct policy *r, const struct ebpf_policy *keep)
{
	for (size_t i = r->keys.len; i-- > 0;) {
		if (is_in(&r->keys.data[i], keep))
			continue;
		table_del(&e->rules, &r->keys.data[i]);
		vec_remove(&r->keys, i);
	}
}

static int put_rule(struct ebpf *e, struct policy *r, const struct ebpf_rule *w, struct mesh_err *err)
{
	struct abi_rule_key k = rule_key(r->own, w);
	uint32_t one = 1;
	int rc = table_set(&e->rules, &k, &one, e->pass, "rules", err);

	for (size_t i = 0; i < r->keys.len; i++)
		if (memcmp(&k, &r->keys.data[i], sizeof(k)) == 0)
			return rc;
	if (!rc)
		vec_push(&r->keys, k);
	return rc;
}

/*
 * New entries first, then the flags, then old entries go: nobody who may connect is kept out meanwhile. Flags are set
 * even if an entry cannot be: better nobody than everybody.
 */
int ebpf_set_policy(struct ebpf *e, const struct ebpf_policy *w, struct mesh_err *err)
{
	struct policy *r = hset_get(&e->policies, &w->own);
	struct places mine = {};
	int rc = 0;

	if (!r) {
		r = XNEW(struct policy);
		r->own = w->own;
		(void)hset_put(&e->policies, r);
	}
	for (size_t i = 0; i < w->n && !rc; i++)
		rc = put_rule(e, r, &w->v[i], err);
	r->flags = (w->from ? POLICY_FROM : w->closed ? POLICY_CLOSED : 0) | (w->to ? POLICY_TO : 0);
	if (r->flags)
		growth_prepare(e, TABLE_TALKS);
	put_flags(e, w->own, &mine);
	drop_others(e, r, w);
	check_again(e, &mine);
	return rc;
}

void ebpf_del_policy(struct ebpf *e, uint64_t own)
{
	struct ebpf_policy none = { .own = own };
	struct policy *r = hset_get(&e->policies, &own);
	struct places mine = {};

	if (!r)
		return;
	r->flags = 0;
	put_flags(e, own, &mine);
	drop_others(e, r, &none);
	check_again(e, &mine);
	(void)hset_del(&e->policies, &own);
	vec_fini(&r->keys);
	free(r);
}

/* Tasks whose rules are gone since the last process lose them. */
void policy_sweep(struct ebpf *e)
{
	struct places all = {};

	e->policies_whole = true;
	HSET_FOREACH(&e->ifaces.entries, struct table_entry, en) {
		const struct abi_iface *i = (const void *)en->value;
		if (i->ruled)
			vec_push(&all, ((struct abi_endpoint_key){ .vni = i->vni, .ip = i->ip }));
	}
	for (size_t i = 0; i < all.len; i++)
		endpoint_refresh(e, all.data[i].vni, &all.data[i].ip);
	vec_fini(&all);
	table_sweep(&e->rules, e->pass, NULL, NULL);
}

void policy_fini(struct ebpf *e)
{
	HSET_FOREACH(&e->policies, struct policy, r) {
		vec_fini(&r->keys);
		free(r);
	}
	hset_fini(&e->policies);
}
