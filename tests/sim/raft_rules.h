/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What must hold among Raft cores at any time. Each function returns what is wrong, in words, or NULL. */
#pragma once

#include <stdio.h>

#include "base/core/map.h"
#include "control/manager/raft/raft.h"

#define RULES_TERM_MAX 4096

struct raft_rules {
	uint64_t leaders[RULES_TERM_MAX]; /* by term */
	uint64_t elections;
	struct VEC(uint64_t) terms; /* of what somebody has applied, by index; 0: not known */
	struct VEC(uint64_t) since; /* the term of the member that applied it first, by index */
	char wrong[200];
};

static void rules_fini(struct raft_rules *r)
{
	vec_fini(&r->terms);
	vec_fini(&r->since);
}

/* One history: nobody applies an entry of another term at this index. */
static const char *rules_applied(struct raft_rules *r, const struct raft *c, uint64_t index, uint64_t term)
{
	while (r->terms.len <= index) {
		vec_push(&r->terms, 0);
		vec_push(&r->since, 0);
	}
	if (!r->terms.data[index]) {
		r->terms.data[index] = term;
		r->since.data[index] = raft_term(c);
	}
	if (r->terms.data[index] == term)
		return NULL;
	snprintf(r->wrong, sizeof(r->wrong), "member %llx applied another entry %llu: of term %llu, it was of %llu",
	         (unsigned long long)raft_id(c), (unsigned long long)index, (unsigned long long)term,
	         (unsigned long long)r->terms.data[index]);
	return r->wrong;
}

/*
 * One leader a term, and it holds whatever anybody has applied up to that term. A candidate that stood still may count its
 * votes when later terms have begun; it can commit nothing.
 */
static const char *rules_leader(struct raft_rules *r, const struct raft *c)
{
	uint64_t term = raft_term(c), id = raft_id(c);
	if (raft_role_of(c) != RAFT_LEADER)
		return NULL;
	if (term >= RULES_TERM_MAX)
		return "terms run away";
	if (r->leaders[term] == id)
		return NULL;
	if (r->leaders[term]) {
		snprintf(r->wrong, sizeof(r->wrong), "two leaders of term %llu: %llx and %llx",
		         (unsigned long long)term, (unsigned long long)r->leaders[term], (unsigned long long)id);
		return r->wrong;
	}
	r->leaders[term] = id;
	r->elections++;
	for (uint64_t i = 1; i < r->terms.len; i++) {
		const struct raft_entry *e = raft_entry_at(c, i);
		if (!r->terms.data[i] || r->since.data[i] > term ||
		    (e ? e->term == r->terms.data[i] : i <= raft_applied(c)))
			continue;
		snprintf(r->wrong, sizeof(r->wrong), "leader %llx of term %llu lacks entry %llu",
		         (unsigned long long)id, (unsigned long long)term, (unsigned long long)i);
		return r->wrong;
	}
	return NULL;
}

/* Where two logs have an entry of one term, they are the same up to there. */
static const char *rules_match(struct raft_rules *r, const struct raft *a, const struct raft *b)
{
	uint64_t i = raft_last_index(a) < raft_last_index(b) ? raft_last_index(a) : raft_last_index(b);
	bool same = false;
	for (; i; i--) {
		const struct raft_entry *x = raft_entry_at(a, i), *y = raft_entry_at(b, i);
		if (!x || !y)
			return NULL;
		bool equal = x->term == y->term;
		if (equal ? x->n == y->n && x->type == y->type && memcmp(x->p, y->p, x->n) == 0 : !same) {
			same = equal;
			continue;
		}
		snprintf(r->wrong, sizeof(r->wrong), "the logs of %llx and %llx differ at %llu%s",
		         (unsigned long long)raft_id(a), (unsigned long long)raft_id(b), (unsigned long long)i,
		         equal ? "" : " and agree above it");
		return r->wrong;
	}
	return NULL;
}
