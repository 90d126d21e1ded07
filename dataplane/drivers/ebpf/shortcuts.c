/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/ebpf/shortcuts.h"

#include <sys/mman.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dataplane/drivers/ebpf/internal.h"

#define BULK_SIZE (ABI_BULK_SLOTS * sizeof(struct abi_bulk))

struct ebpf_shortcuts {
	int table;
	struct abi_bulk *bulk;
	struct ring_buffer *ring;
	ebpf_bulk_fn fn;
	void *arg;
};

static int on_stream(void *arg, void *data, size_t size)
{
	struct ebpf_shortcuts *s = arg;

	if (size == sizeof(struct abi_stream))
		s->fn(s->arg, data);
	return 0;
}

struct ebpf_shortcuts *ebpf_shortcuts_open(struct ebpf *e, ebpf_bulk_fn fn, void *arg)
{
	void *bulk = mmap(NULL, BULK_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, loaded_map(e, "bulk")->fd, 0);

	if (bulk == MAP_FAILED)
		return NULL;
	struct ebpf_shortcuts *s = XNEW(struct ebpf_shortcuts);
	struct abi_stream old;

	*s = (struct ebpf_shortcuts){ loaded_map(e, "shortcuts")->fd, memset(bulk, 0, BULK_SIZE), NULL, fn, arg };
	while (!bpf_map_get_next_key(s->table, NULL, &old) && !bpf_map_delete_elem(s->table, &old))
		;
	s->ring = ring_buffer__new(loaded_map(e, "bulk_ring")->fd, on_stream, s, NULL);
	if (!s->ring)
		ebpf_shortcuts_close(TAKE(s));
	return s;
}

void ebpf_shortcuts_close(struct ebpf_shortcuts *s)
{
	if (!s)
		return;
	ring_buffer__free(s->ring);
	munmap(s->bulk, BULK_SIZE);
	free(s);
}

void ebpf_shortcuts_allow(struct ebpf *e, enum abi_shortcuts_for out, bool in)
{
	e->runtime->shortcuts_out = out;
	e->runtime->shortcuts_in = in;
}

int ebpf_shortcuts_fd(const struct ebpf_shortcuts *s)
{
	return ring_buffer__epoll_fd(s->ring);
}

void ebpf_shortcuts_read(struct ebpf_shortcuts *s)
{
	(void)ring_buffer__consume(s->ring); /* only the callback could fail */
}

static struct abi_bulk *slot_of(const struct ebpf_shortcuts *s, const struct abi_stream *stream)
{
	return &s->bulk[ABI_BULK_SLOT(ABI_BULK_HASH(stream->node, stream->sport, stream->dport))];
}

void ebpf_shortcut_set(struct ebpf_shortcuts *s, const struct abi_offer *offer, enum abi_shortcut_state state)
{
	const struct abi_shortcut v = { .label = offer->label, .state = state };

	if (!bpf_map_update_elem(s->table, &offer->stream, &v, BPF_NOEXIST))
		slot_of(s, &offer->stream)->shortcuts++;
	else
		(void)bpf_map_update_elem(s->table, &offer->stream, &v, BPF_EXIST);
}

struct abi_shortcut ebpf_shortcut_get(const struct ebpf_shortcuts *s, const struct abi_stream *stream)
{
	struct abi_shortcut v;

	return bpf_map_lookup_elem(s->table, stream, &v) ? (struct abi_shortcut){ .state = SHORTCUT_CLOSED } : v;
}

void ebpf_shortcut_del(struct ebpf_shortcuts *s, const struct abi_stream *stream)
{
	if (!bpf_map_delete_elem(s->table, stream))
		slot_of(s, stream)->shortcuts--;
}

unsigned ebpf_link_to(const struct ebpf *e, const struct ip_addr *node)
{
	const struct abi_node *route = table_get(&e->nodes, node->b);

	return route && !(route->flags & NODE_ENCRYPTS) && !e->runtime->via_device ? route->ifindex : 0;
}
