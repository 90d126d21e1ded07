/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the maps that all programs share, pinned by name in one directory for each layout. The loader may change their
 *       sizes.
 */
#pragma once

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_endian.h>

#include "bpf/abi.h"
#include "bpf/maps/tables.h"
#include "bpf/observe/refusals_abi.h"

/*
 * A global function: the verifier checks it once and not at every call. For large, rare paths: with static functions
 * the programs took three times as long to load. The verifier knows nothing of its arguments, hence the NULL checks,
 * and after the call nothing of the memory they point to.
 */
#define GLOBAL_SUBPROG __attribute__((noinline))
/* A static subprogram. Not every program that includes it calls it. */
#define SUBPROG static __attribute__((noinline, unused))

/* For a function that ignores its context in XDP: clang does not pass it then, which only a static function may lack. */
#ifdef MESH_XDP
#define TC_GLOBAL_SUBPROG SUBPROG
#else
#define TC_GLOBAL_SUBPROG GLOBAL_SUBPROG
#endif

#define HASH_MAP(name_, k, v, n)                                                                                       \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_HASH);                                                                       \
		__uint(max_entries, n);                                                                                \
		__uint(map_flags, BPF_F_NO_PREALLOC);                                                                  \
		__type(key, k);                                                                                        \
		__type(value, v);                                                                                      \
	} name_ SEC(".maps")
#define LRU_MAP(name_, k, v, n)                                                                                        \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_LRU_HASH);                                                                   \
		__uint(max_entries, n);                                                                                \
		__type(key, k);                                                                                        \
		__type(value, v);                                                                                      \
	} name_ SEC(".maps")
#define SHARED_ARRAY(name_, v, n)                                                                                      \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_ARRAY);                                                                      \
		__uint(max_entries, n);                                                                                \
		__uint(map_flags, BPF_F_MMAPABLE);                                                                     \
		__type(key, __u32);                                                                                    \
		__type(value, v);                                                                                      \
	} name_ SEC(".maps")
/* Segments (bpf/abi.h): at most n, of per elements each. Sizes, because clang leaves inner types incomplete. */
#define SEGMENTS(name_, type_, flags_, v, per, n)                                                                      \
	struct name_##_segment {                                                                                       \
		__uint(type, type_);                                                                                   \
		__uint(max_entries, per);                                                                              \
		__uint(map_flags, flags_);                                                                             \
		__uint(key_size, 4);                                                                                   \
		__uint(value_size, sizeof(v));                                                                         \
	};                                                                                                             \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);                                                              \
		__uint(max_entries, n);                                                                                \
		__type(key, __u32);                                                                                    \
		__array(values, struct name_##_segment);                                                               \
	} name_ SEC(".maps")
#define PERCPU_COUNTERS(name_, v, n)                                                                                   \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);                                                               \
		__uint(max_entries, n);                                                                                \
		__type(key, __u32);                                                                                    \
		__type(value, v);                                                                                      \
	} name_ SEC(".maps")
#define PROGRAMS(name_, n)                                                                                             \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_PROG_ARRAY);                                                                 \
		__uint(max_entries, n);                                                                                \
		__type(key, __u32);                                                                                    \
		__type(value, __u32);                                                                                  \
	} name_ SEC(".maps")

SHARED_ARRAY(runtime, struct abi_runtime, 1);
GROWING(services, BPF_MAP_TYPE_ARRAY, BPF_F_MMAPABLE | BPF_F_INNER_MAP, __u32, struct abi_service, 65536);
SEGMENTS(backends, BPF_MAP_TYPE_ARRAY, BPF_F_MMAPABLE, struct abi_backend, ABI_SEGMENT_BACKENDS, 1024);
SEGMENTS(backend_stats, BPF_MAP_TYPE_PERCPU_ARRAY, 0, struct abi_stats, ABI_SEGMENT_BACKENDS, 1024);
SEGMENTS(slots, BPF_MAP_TYPE_ARRAY, BPF_F_MMAPABLE, struct abi_chunk, ABI_SEGMENT_CHUNKS, 16384);
HASH_MAP(ifaces, __u32, struct abi_iface, 4096);
GROWING_HASH(endpoints, struct abi_endpoint_key, struct abi_endpoint, 524288);
GROWING_HASH(vips, struct abi_addr, struct abi_vip, 65536);
GROWING_HASH(ports, struct abi_port_key, struct abi_port, 131072);
SHARED_ARRAY(published, __u64, ABI_PUBLISHED);
HASH_MAP(host_addrs, struct abi_addr, __u32, 1024);
HASH_MAP(nodes, struct abi_addr, struct abi_node, 4096);
SHARED_ARRAY(node_cache, struct abi_node, ABI_NODE_CACHE);
HASH_MAP(underlay6, struct abi_addr, struct abi_addr, 8192);
HASH_MAP(links, __u32, struct abi_link, 1024);
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, 4096);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_subnet_key);
	__type(value, __u32);
} subnets SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, 4096);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_subnet_key);
	__type(value, __u32);
} host_nets SEC(".maps");
HASH_MAP(bare_links, __u32, __u32, 1024);
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, 65536);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_range_key);
	__type(value, __u32);
} ranges SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, 65536);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_split_key);
	__type(value, struct abi_split);
} split_ranges SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, 262144);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_rule_key);
	__type(value, __u32);
} rules SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, ABI_GRANTS_MAX);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_grant_key);
	__type(value, struct abi_grant);
} grants SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, ABI_GRANTS_MAX);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_answer_key);
	__type(value, struct abi_answer);
} answers SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, 262144);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_sender_key);
	__type(value, __be16);
} senders SEC(".maps");
HASH_MAP(members, struct abi_member_key, __u32, 8192);
HASH_MAP(lans, __u32, struct abi_segment, 1024);
struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(max_entries, 262144); /* twice BANS_MAX: new ones are set before old ones go */
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct abi_subnet_key);
	__type(value, __u32);
} bans SEC(".maps");
GROWING_HASH(flows, struct abi_flow_key, struct abi_flow, 1);
GROWING_LRU(syns, struct abi_flow_key, struct abi_flow);
GROWING_LRU(vip_flows, struct abi_flow_key, struct abi_flow);
GROWING_LRU(choices, struct abi_choice_key, struct abi_choice);
GROWING_LRU(syn_choices, struct abi_choice_key, struct abi_choice);
GROWING_LRU(fragments, struct abi_fragment_key, struct abi_fragment);
GROWING_LRU(affinity, struct abi_affinity_key, struct abi_affinity);
GROWING_LRU(admitted, struct abi_choice_key, struct abi_admitted);
GROWING_LRU(socks, struct abi_sock_key, struct abi_sock);
GROWING_LRU(talks, struct abi_flow_key, struct abi_talk);
GROWING_LRU(udp_flows, struct abi_flow_key, struct abi_flow);
GROWING_LRU(udp_vip_flows, struct abi_flow_key, struct abi_flow);
GROWING_LRU(udp_choices, struct abi_choice_key, struct abi_choice);
GROWING_LRU(udp_socks, struct abi_sock_key, struct abi_sock);
SHARED_ARRAY(turn_counts, __u32, 1 << ABI_TURN_BITS);
SHARED_ARRAY(udp_seen, struct abi_udp_seen, 1);
SHARED_ARRAY(closed, union abi_closed, RING_MAX *ABI_RING_KEYS);
SHARED_ARRAY(closed_counts, __u64, RING_MAX);
HASH_MAP(shortcuts, struct abi_stream, struct abi_shortcut, ABI_SHORTCUTS);
LRU_MAP(labels, struct abi_label_key, struct abi_stream, 8 * ABI_SHORTCUTS);
SHARED_ARRAY(bulk, struct abi_bulk, ABI_BULK_SLOTS);
struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, 4096);
} bulk_ring SEC(".maps");
PERCPU_COUNTERS(drops, __u64, DROP_MAX);
PERCPU_COUNTERS(events, struct abi_events, 1);
PERCPU_COUNTERS(trace, struct abi_trace, 1);
PERCPU_COUNTERS(xdp_routes, struct abi_xdp_route, ABI_XDP_ROUTES);
HASH_MAP(refusals, struct abi_refusal_key, struct abi_refusal, ABI_REFUSALS_MAX);
HASH_MAP(watched, struct abi_watch_key, struct abi_watch, 4096);
struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, 262144);
} trace_ring SEC(".maps");
PROGRAMS(clients6, 1);
PROGRAMS(inbound_prog, 1);
/* The programs that ran before a hand-over; not pinned. */
PROGRAMS(before, ENTRY_MAX);

/* The loader makes this the element of "runtime", which programs then read without a lookup. */
struct abi_runtime runtime_data SEC(".data.runtime");
const volatile struct abi_config config = {};

/* Puts the types of segments into BTF, for the next hand-over: the kernel stores none for inner maps. */
const volatile struct {
	struct abi_backend backend;
	struct abi_stats stats;
	struct abi_chunk chunk;
	struct abi_offer offer;
	struct abi_shortcut shortcut;
	/* Clang 14 leaves the types of a table incomplete if a global function is the first to name it. */
#define X(id, map, k, v)                                                                                               \
	k map##_key;                                                                                                   \
	v map##_value;
	ABI_TABLES(X)
	X(PORTS, ports, struct abi_port_key, struct abi_port)
	X(REFUSALS, refusals, struct abi_refusal_key, struct abi_refusal)
#undef X
} abi_types = {};

static __always_inline struct abi_addr addr4(__be32 v4)
{
	return (struct abi_addr){ .w = { 0, 0, bpf_htonl(0xffff), v4 } };
}

static __always_inline __u32 seen_now(void)
{
	return (__u32)(bpf_ktime_get_coarse_ns() >> ABI_SEEN_SHIFT);
}

static __always_inline void note_seen(__u32 *seen)
{
	__u32 now = seen_now();

	if (*seen < now)
		*seen = now;
}

static __always_inline void count(void *map, __u32 i)
{
	__u64 *n = bpf_map_lookup_elem(map, &i);

	if (n)
		*n += 1;
}

static __always_inline bool forget(void *ref, enum abi_table table, const void *key)
{
	bool found = main_delete(ref, key);

	if (found)
		__sync_fetch_and_add(&runtime_data.removed[table], 1);
	if (!overflow_delete(ref, key))
		return found;
	__sync_fetch_and_add(&runtime_data.removed[ABI_OVERFLOW(table)], 1);
	return true;
}
#define lru_del(name, table, key) forget(&name##_ref, table, key)

/* As lru_get(), in NAME or in udp_NAME. */
#define proto_get(name, udp, key) ((udp) ? lru_get(udp_##name, key) : lru_get(name, key))

/* Element i of a map of segments. */
#define SEGMENT_ELEM(map, per, i)                                                                                      \
	({                                                                                                             \
		__u32 _segment = (i) / (per), _in = (i) % (per);                                                       \
		void *_map = bpf_map_lookup_elem(map, &_segment);                                                      \
		_map ? bpf_map_lookup_elem(_map, &_in) : 0;                                                            \
	})

static __always_inline struct abi_stats *stats_of(__u32 backend)
{
	return SEGMENT_ELEM(&backend_stats, ABI_SEGMENT_BACKENDS, backend);
}

static __always_inline struct abi_runtime *runtime_of(void)
{
	return &runtime_data;
}

/* 1 while anybody watches packets. Written by userspace. */
volatile __u32 trace_on;

static __always_inline bool is_traced(void)
{
	return __builtin_expect(trace_on, 0);
}

GLOBAL_SUBPROG int trace_note(__u32 i)
{
	__u32 zero = 0;
	struct abi_trace *s = bpf_map_lookup_elem(&trace, &zero);

	if (s)
		s->notes |= 1U << (i & 31);
	return 0;
}

static __always_inline struct abi_events *events_of(void)
{
	__u32 zero = 0;

	return bpf_map_lookup_elem(&events, &zero);
}

static __always_inline void event_add(__u32 i)
{
	struct abi_events *ev = events_of();

	if (ev && i < EVENT_MAX)
		ev->n[i]++;
}

static __always_inline void event_count(__u32 i)
{
	event_add(i);
	/* Every packet of a published port has this event: no note. */
	if (i != EVENT_INGRESS && is_traced())
		trace_note(i);
}

#define event(name) event_count(EVENT_##name)
