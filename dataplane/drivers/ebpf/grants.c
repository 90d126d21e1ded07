// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/grants.h"

#include <arpa/inet.h>
#include <errno.h>

#include <bpf/bpf.h>

#include "dataplane/drivers/ebpf/internal.h"

struct ebpf_grants ebpf_grants_of(struct ebpf *e)
{
	return (struct ebpf_grants){ loaded_map(e, "grants")->fd, loaded_map(e, "answers")->fd };
}

static uint64_t number_of(const __u32 w[2])
{
	return w[0] | (uint64_t)w[1] << 32;
}

static struct ip_addr ip_of(const struct abi_addr *a)
{
	struct ip_addr ip;

	memcpy(&ip, a, sizeof(ip));
	return ip;
}

/* ---- grants ---- */

static struct abi_grant_key grant_key_of(const struct grant_key *k)
{
	return (struct abi_grant_key){ .prefix = 224,
		                       .grantee = who_of(k->grantee),
		                       .port = htons((uint16_t)k->port),
		                       .addr = ebpf_addr(&k->addr) };
}

/* Before Linux 6.13 a trie ignores BPF_NOEXIST. */
int ebpf_grant_add(const struct ebpf_grants *m, const struct grant_key *k)
{
	struct abi_grant_key key = grant_key_of(k);
	struct abi_grant value = { 0 };

	if (!bpf_map_lookup_elem(m->grants_fd, &key, &value))
		return 0;
	return bpf_map_update_elem(m->grants_fd, &key, &value, BPF_ANY) ? -errno : 0;
}

void ebpf_grant_del(const struct ebpf_grants *m, const struct grant_key *k)
{
	struct abi_grant_key key = grant_key_of(k);

	(void)bpf_map_delete_elem(m->grants_fd, &key); /* It fails when the key is absent. */
}

uint32_t ebpf_grant_used(const struct ebpf_grants *m, const struct grant_key *k)
{
	struct abi_grant_key key = grant_key_of(k);
	struct abi_grant value;

	return bpf_map_lookup_elem(m->grants_fd, &key, &value) ? 0 : value.used_s;
}

void ebpf_grant_set_used(const struct ebpf_grants *m, const struct grant_key *k, uint32_t now_s)
{
	struct abi_grant_key key = grant_key_of(k);
	struct abi_grant value = { .used_s = now_s };

	(void)bpf_map_update_elem(m->grants_fd, &key, &value, BPF_ANY); /* On failure the earlier time stays. */
}

void ebpf_grants_list(const struct ebpf_grants *m, struct grant_keys *out)
{
	struct abi_grant_key key;

	for (const void *at = NULL; !bpf_map_get_next_key(m->grants_fd, at, &key); at = &key)
		vec_push(out, ((struct grant_key){ number_of(key.grantee.w), ip_of(&key.addr), ntohs(key.port) }));
}

/* ---- answers ---- */

static struct abi_answer_key answer_key_of(const struct answer_key *k)
{
	return (struct abi_answer_key){ .prefix = 256,
		                        .grantee = who_of(k->grantee),
		                        .rule = { (uint32_t)k->rule, (uint32_t)(k->rule >> 32) },
		                        .addr = ebpf_addr(&k->addr) };
}

int ebpf_answer_put(const struct ebpf_grants *m, const struct saved_answer *a)
{
	struct abi_answer_key key = answer_key_of(&a->key);
	struct abi_answer value = { .at_s = a->at_s };

	memcpy(value.name, a->name, strnlen(a->name, sizeof(value.name) - 1));
	return bpf_map_update_elem(m->answers_fd, &key, &value, BPF_ANY) ? -errno : 0;
}

void ebpf_answer_del(const struct ebpf_grants *m, const struct answer_key *k)
{
	struct abi_answer_key key = answer_key_of(k);

	(void)bpf_map_delete_elem(m->answers_fd, &key); /* It fails when the key is absent. */
}

void ebpf_answers_list(const struct ebpf_grants *m, struct saved_answers *out)
{
	struct abi_answer_key key;
	struct abi_answer value;

	for (const void *at = NULL; !bpf_map_get_next_key(m->answers_fd, at, &key); at = &key) {
		if (bpf_map_lookup_elem(m->answers_fd, &key, &value))
			continue;
		value.name[sizeof(value.name) - 1] = 0;
		struct saved_answer a = { { number_of(key.grantee.w), ip_of(&key.addr), number_of(key.rule) },
			                  value.at_s,
			                  xstrdup((const char *)value.name) };
		vec_push(out, a);
	}
}
