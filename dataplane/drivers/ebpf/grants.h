/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the maps "grants" and "answers" (bpf/abi.h). The driver keeps no copy of them.
 * Thread: any, while the driver is open.
 */
#pragma once

#include "base/net/ip_addr.h"

struct ebpf;
struct ebpf_grants {
	int grants_fd, answers_fd;
};
struct ebpf_grants ebpf_grants_of(struct ebpf *e);

/* Keys have no padding. */
struct grant_key {
	uint64_t grantee; /* plan_text_key() of the service's id */
	struct ip_addr addr;
	uint64_t port; /* 0: all */
};
/* A grant that is there stays as it is. */
[[nodiscard]] int ebpf_grant_add(const struct ebpf_grants *m, const struct grant_key *k);
void ebpf_grant_del(const struct ebpf_grants *m, const struct grant_key *k);
/* When a packet last needed it, in monotonic seconds; 0: never. */
uint32_t ebpf_grant_used(const struct ebpf_grants *m, const struct grant_key *k);
void ebpf_grant_set_used(const struct ebpf_grants *m, const struct grant_key *k, uint32_t now_s);
struct grant_keys VEC(struct grant_key);
void ebpf_grants_list(const struct ebpf_grants *m, struct grant_keys *out);

struct answer_key {
	uint64_t grantee;
	struct ip_addr addr;
	uint64_t rule; /* dp_name_rule_key() */
};
struct saved_answer {
	struct answer_key key;
	uint32_t at_s;
	char *name;
};
[[nodiscard]] int ebpf_answer_put(const struct ebpf_grants *m, const struct saved_answer *a);
void ebpf_answer_del(const struct ebpf_grants *m, const struct answer_key *k);
/* The caller frees the names. */
struct saved_answers VEC(struct saved_answer);
void ebpf_answers_list(const struct ebpf_grants *m, struct saved_answers *out);
