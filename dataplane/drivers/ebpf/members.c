// SPDX-License-Identifier: GPL-2.0-or-later
/* Finds services by key, and their backends by address. */
#include "dataplane/drivers/ebpf/internal.h"

struct service *lb_service(const struct ebpf *e, uint64_t key)
{
	return hset_get(&e->by_key, &key);
}

uint32_t lb_service_index(const struct ebpf *e, uint64_t key)
{
	struct service *s = lb_service(e, key);

	return s ? s->index : 0;
}

struct member *member_at(const struct ebpf *e, uint32_t vni, const struct abi_addr *ip)
{
	struct abi_endpoint_key at = { .vni = vni, .ip = *ip };

	return hset_get(&e->by_place, &at);
}

struct member *member_find(const struct ebpf *e, const struct service *s, uint32_t vni, const struct abi_addr *ip)
{
	struct member *m = member_at(e, vni, ip);

	while (m && backend_at(e, m->backend)->service != s->index)
		m = m->same;
	return m;
}

struct member *member_add(struct ebpf *e, struct service *s, uint32_t backend)
{
	const struct abi_backend *b = backend_at(e, backend);
	struct member *m = XNEW(struct member);

	m->at = (struct abi_endpoint_key){ .vni = b->vni, .ip = b->ip };
	m->backend = backend;
	m->same = hset_put(&e->by_place, m);
	vec_push(&s->members, m);
	return m;
}

void member_free(struct ebpf *e, struct member *m)
{
	struct member *first = hset_get(&e->by_place, &m->at);

	if (first == m) {
		(void)hset_del(&e->by_place, &m->at);
		if (m->same)
			(void)hset_put(&e->by_place, m->same);
	} else {
		while (first->same != m)
			first = first->same;
		first->same = m->same;
	}
	free(m);
}

uint32_t lb_backend_index(const struct ebpf *e, uint32_t vni, const struct abi_addr *ip)
{
	struct member *m = member_at(e, vni, ip);

	return m ? m->backend : 0;
}

void lb_set_ifindex(struct ebpf *e, uint32_t vni, const struct abi_addr *ip, uint32_t ifindex, const uint8_t mac[6])
{
	for (struct member *m = member_at(e, vni, ip); m; m = m->same) {
		struct abi_backend *b = backend_at(e, m->backend);
		b->ifindex = ifindex;
		memcpy(b->mac, mac, sizeof(b->mac));
	}
}
