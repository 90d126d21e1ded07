/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides which addresses one service may call because of its rules for host names. An answer is an address that
 *        the resolver has given for a name that a rule matches. A grant is an address and the port of such a rule.
 * Trust: names and addresses are the resolver's, and are checked here.
 * Pure:  times are monotonic seconds, and the kernel's maps are behind struct grant_maps.
 */
#pragma once

#include "dataplane/drivers/ebpf/grants.h"
#include "dataplane/state/state.h"

#define GRANTS_MAX 10000 /* answers of one service */
/* The caller reports open connections this often. */
#define GRANTS_LOOK_S 300
/* An answer lasts an hour after its last repetition or use, which may have come just before such a look. */
#define GRANTS_LIFE_S (3600 + GRANTS_LOOK_S + 60)
/* An address that was used within this time may have an open connection, so it is not evicted. */
#define GRANTS_IN_USE_S (2 * GRANTS_LOOK_S)

/* As the functions of dataplane/drivers/ebpf/grants.h. */
struct grant_maps {
	int (*add)(const struct ebpf_grants *m, const struct grant_key *k);
	void (*del)(const struct ebpf_grants *m, const struct grant_key *k);
	uint32_t (*used)(const struct ebpf_grants *m, const struct grant_key *k);
	void (*set_used)(const struct ebpf_grants *m, const struct grant_key *k, uint32_t now_s);
	int (*put_answer)(const struct ebpf_grants *m, const struct saved_answer *a);
	void (*del_answer)(const struct ebpf_grants *m, const struct answer_key *k);
	struct ebpf_grants fds;
};

struct grant_counts {
	uint64_t inside;  /* The address was one that no name opens. */
	uint64_t evicted; /* An answer made room before its time. */
	uint64_t refused; /* There was no room for an answer. */
};

struct grants;
/* Copies the rules of s. Borrows maps, and counts, to which it adds. */
struct grants *grants_new(const struct dp_service *s, uint64_t grantee, const struct grant_maps *maps,
                          struct grant_counts *counts);
/* Leaves the maps as they are. */
void grants_free(struct grants *g);

/* At at_s a task of the service was given addr for name. */
void grants_answer(struct grants *g, const char *name, const struct ip_addr *addr, uint32_t at_s, uint32_t now_s);
/* A task has a connection to this address and port. */
void grants_in_use(struct grants *g, const struct ip_addr *addr, uint16_t port, uint32_t now_s);
void grants_expire(struct grants *g, uint32_t now_s);

bool grants_allow(const struct grants *g, const struct ip_addr *addr, uint16_t port);
bool grants_have(const struct grants *g, const struct grant_key *k);
bool grants_have_answer(const struct grants *g, const struct answer_key *k);
