/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/firewall/ruleset.h"

#include <stdio.h>
#include <string.h>

#include "dataplane/nftables/foreign.h"

void fw_tables_fini(struct fw_tables *all)
{
	for (size_t i = 0; i < all->len; i++) {
		struct fw_table *t = all->data[i];
		MAP_FOREACH(&t->chains, e) {
			struct fw_chain *c = e->value;
			for (size_t r = 0; r < c->rules.len; r++)
				free(c->rules.data[r].chain);
			vec_fini(&c->rules);
			free(c);
		}
		map_fini(&t->chains);
		free(t->name);
		free(t);
	}
	vec_fini(all);
}

struct fw_table *fw_table_add(struct fw_tables *all, const char *name, unsigned protocols)
{
	struct fw_table *t = XNEW(struct fw_table);
	*t = (struct fw_table){ .name = xstrdup(name), .protocols = protocols };
	vec_push(all, t);
	return t;
}

struct fw_chain *fw_chain_of(struct fw_table *t, const char *name)
{
	if (!map_has(&t->chains, name))
		map_put(&t->chains, name, XNEW(struct fw_chain));
	return map_get(&t->chains, name);
}

enum fw_action fw_target_action(const char *target)
{
	static const char *const harmless[] = {
		"CHECKSUM", "CLASSIFY", "CONNMARK", "CONNSECMARK", "CT",  "DSCP",  "HL",
		"MARK",     "NOTRACK",  "SECMARK",  "TCPMSS",      "TOS", "TRACE", "TTL"
	};
	for (size_t i = 0; i < ARRAY_SIZE(harmless); i++)
		if (streq(target, harmless[i]))
			return FW_NOTHING;
	return streq(target, "LOG") || streq(target, "NFLOG") || streq(target, "SET") ? FW_LOG : FW_REFUSE;
}

bool fw_is_tag(const char *comment)
{
	const char *colon = comment ? strchr(comment, ':') : NULL;
	return colon && streq(colon, FW_TAG);
}

bool fw_names(const struct fw_table *t, const char *out)
{
	MAP_FOREACH(&t->chains, e) {
		const struct fw_chain *c = e->value;
		for (size_t i = 0; i < c->rules.len; i++)
			if (streq(c->rules.data[i].out, out))
				return true;
	}
	return false;
}

bool fw_is_own_table(const char *name, const char *mark)
{
	static const char *const ends[] = { "",     "_lb",   "_lb6", "_fw",      "_fwd",  "_nat",   "_seg",
		                            "_udp", "_addr", "_out", "_private", "_fast", "_tunnel" };
	size_t n = strlen(mark);
	for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
		if (strncmp(name, mark, n) == 0 && streq(name + n, ends[i]))
			return true;
	return strncmp(name, mark, n) == 0 && starts_with(name + n, "_trace");
}

/* ---- the shared chain ---------------------------------------------------------------------------- */

static bool is_shared(const struct fw_table *t)
{
	return streq(t->name, SHARED_TABLE) && t->protocols != (FW_IPV4 | FW_IPV6);
}

static bool jumps_to(const struct fw_rule *r, const char *chain)
{
	return r->action == FW_JUMP && streq(r->chain, chain);
}

/* ufw's default begins with the chain that logs "[UFW BLOCK]". */
static bool is_default(const struct fw_rule *r)
{
	return !r->conditional && !*r->out &&
	       (r->action == FW_REFUSE || jumps_to(r, "ufw-after-logging-forward") ||
	        jumps_to(r, "ufw6-after-logging-forward"));
}

/* The number of rules up to the last jump to DOCKER-USER. */
static size_t user_end(const struct fw_chain *forward)
{
	size_t n = forward->rules.len;
	while (n && !jumps_to(&forward->rules.data[n - 1], FW_USER_CHAIN))
		n--;
	return n;
}

/* The number of rules before the default. */
static size_t default_at(const struct fw_chain *forward)
{
	size_t n = user_end(forward);
	while (n < forward->rules.len && !is_default(&forward->rules.data[n]))
		n++;
	return n;
}

/* ---- what concerns clients ----------------------------------------------------------------------- */

static bool may_name_ours(const char *out, const char *mark)
{
	size_t n = strlen(out), m = strlen(mark);
	return !n || strncmp(out, mark, out[n - 1] == '+' && n - 1 < m ? n - 1 : m) == 0;
}

/* A search through the chains that packets can reach. */
struct walk {
	const struct fw_table *table;
	const char *mark;
	struct map seen;
	struct VEC(const struct fw_chain *) todo;
};

static void visit(struct walk *w, const char *name)
{
	const struct fw_chain *c = map_get(&w->table->chains, name);
	if (c && !map_put(&w->seen, name, w))
		vec_push(&w->todo, c);
}

/* Ends the walk. */
static bool finds_rule(struct walk *w)
{
	const struct fw_chain *shared = is_shared(w->table) ? map_get(&w->table->chains, SHARED_CHAIN) : NULL;
	bool found = false;
	while (w->todo.len && !found) {
		const struct fw_chain *c = w->todo.data[--w->todo.len];
		size_t n = c == shared ? default_at(c) : c->rules.len;
		found = c->drops && c != shared;
		for (size_t i = 0; i < n && !found; i++) {
			const struct fw_rule *r = &c->rules.data[i];
			if (!may_name_ours(r->out, w->mark))
				continue;
			found = r->action == FW_REFUSE || r->action == FW_LOG;
			if (r->action == FW_JUMP)
				visit(w, r->chain);
		}
	}
	map_fini(&w->seen);
	vec_fini(&w->todo);
	return found;
}

bool fw_concerns(const struct fw_table *t, const char *mark)
{
	struct walk w = { .table = t, .mark = mark };
	MAP_FOREACH(&t->chains, e)
		if (((const struct fw_chain *)e->value)->hooked)
			visit(&w, e->key);
	if (is_shared(t))
		visit(&w, FW_USER_CHAIN);
	return finds_rule(&w);
}

const char *fw_active_chain(const struct fw_table *t)
{
	MAP_FOREACH(&t->chains, e) {
		const struct fw_chain *c = e->value;
		if (c->base && (c->drops || c->rules.len))
			return e->key;
	}
	return NULL;
}

/* ---- our rules ----------------------------------------------------------------------------------- */

static bool is_like(const struct fw_rule *r, const struct fw_rule *ours)
{
	if (ours->tagged)
		return r->tagged;
	return r->action == ours->action && !r->conditional && streq(r->out, ours->out) &&
	       (r->action != FW_JUMP || streq(r->chain, ours->chain));
}

static bool lacks_jump(const struct fw_table *t, const char *mark, const struct fw_rule *ours)
{
	struct walk w = { .table = t, .mark = mark };
	MAP_FOREACH(&t->chains, e) {
		const struct fw_chain *c = e->value;
		for (size_t i = 0; i < c->rules.len; i++)
			if (jumps_to(&c->rules.data[i], FW_USER_CHAIN) && !is_like(&c->rules.data[i], ours))
				return false;
	}
	visit(&w, FW_USER_CHAIN);
	return finds_rule(&w);
}

/* Leads to one such rule among those numbered from first to before end, if it is wanted. A new one becomes number at. */
static struct fw_step place(const struct fw_chain *c, const struct fw_rule *ours, bool wanted, const size_t range[2],
                            size_t at)
{
	struct fw_step step = { FW_DONE };
	for (size_t i = 0; i < c->rules.len; i++) {
		if (!is_like(&c->rules.data[i], ours))
			continue;
		if (wanted && i >= range[0] && i < range[1])
			wanted = false;
		else
			step = (struct fw_step){ FW_DELETE, .rule.at = c->rules.data[i].at };
	}
	if (!wanted)
		return step;
	step = (struct fw_step){ FW_ADD, *ours, .last = at == c->rules.len };
	step.rule.at = step.last ? 0 : c->rules.data[at].at;
	return step;
}

struct fw_step fw_step_plan(const struct fw_table *t, const struct fw_wanted *w)
{
	static const struct fw_chain none;
	static char user_chain[] = FW_USER_CHAIN;
	const struct fw_chain *c = map_has(&t->chains, SHARED_CHAIN) ? map_get(&t->chains, SHARED_CHAIN) : &none;
	struct fw_rule jump = { FW_JUMP, .chain = user_chain }, accept = { FW_ACCEPT };
	if (!is_shared(t))
		return (struct fw_step){ FW_DONE };
	snprintf(jump.out, sizeof(jump.out), "%s+", w->mark);
	snprintf(accept.out, sizeof(accept.out), "%s", w->device);
	size_t end = default_at(c);
	struct fw_step step = place(c, &jump, w->jump && lacks_jump(t, w->mark, &jump), (size_t[]){ 0, end }, 0);
	if (step.kind != FW_DONE)
		return step;
	bool refuses = c->drops || end < c->rules.len;
	const size_t between[] = { user_end(c), end };
	step = place(c, &accept, w->accept && refuses, between, end);
	if (step.kind != FW_DONE)
		return step;
	return place(c, &(struct fw_rule){ FW_ACCEPT, .tagged = true }, w->tasks && refuses, between, end);
}
