/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what the files of this folder share. Nobody else includes it; libbpf's types stop here.
 * Order: those of tables/ call nothing outside it. All files call only those that are declared above them. ebpf.c, whose functions are ebpf.h's, is above all.
 */
#pragma once

#include <linux/bpf.h>
#include <pthread.h>

#include "dataplane/state/hset.h"
#include "base/core/map.h"
#include "bpf/abi.h"
#include "dataplane/drivers/ebpf/ebpf.h"
#include "dataplane/drivers/ebpf/maglev.h"
#include "dataplane/drivers/ebpf/tables/sizes.h"

#define TABLE_KEY_MAX sizeof(struct abi_rule_key)

/* What stays of a map and of a program when libbpf's object is freed (loaded.c). */
struct loaded_map {
	int fd; /* -1 for a NAME_def of bpf/maps/tables.h */
	enum bpf_map_type type;
	uint32_t map_flags, key_size, value_size, max_entries, btf_key_type_id, btf_value_type_id;
};
struct loaded_program {
	char *name;
	int fd;
	enum bpf_prog_type type;
	enum bpf_attach_type attach_type;
};

/* A map that is replaced by one of another size while programs use it (growing.c). */
struct bpf_map;
struct bpf_object;
struct growing {
	const char *name, *dir;       /* borrowed */
	const struct loaded_map *def; /* its types; NULL: not in use */
	int ref_fd, btf_fd;           /* borrowed */
	int fd;                       /* keeps its number when the map is replaced */
	uint32_t size, limit;
	uint32_t place; /* in the map of maps: ABI_REF_NOW or ABI_REF_OVERFLOW */
	bool live;      /* the programs write it */
};

/* One BPF hash map and a copy of it: a set that changes nothing costs no system call. */
struct table_entry {
	uint64_t pass : 63;  /* last mark-and-sweep pass that set it */
	uint64_t queued : 1; /* the map does not have it yet */
	uint8_t value[];     /* value_size; table_key() follows it */
};
struct table {
	int fd;
	uint32_t key_size, value_size, max;
	struct hset entries;    /* of struct table_entry, by key */
	struct growing growing; /* if the map is one */
	struct VEC(struct table_entry *) queue;
};

static inline void *table_key(const struct table *t, struct table_entry *en)
{
	return (char *)en + t->entries.offset;
}

/* A large array of which parts are mapped (view.c). */
struct map_view {
	char *base;
	size_t size, part;
	uint64_t mapped; /* a bit for each part */
	int fd;
};

/* An array that grows: a map of segments (bpf/abi.h). Segments are added in order and stay. */
struct segments {
	int fd; /* of the map of segments */
	enum bpf_map_type type;
	uint32_t flags, value_size, per, max, n;
	void **memory;                         /* mmapable ones, as mapped here */
	int *fds;                              /* others */
	struct VEC(struct segment_put *) puts; /* threads that may still wait in the kernel */
};

/* Free indexes of an array: those given back, and the first that was never used. */
struct index_pool {
	struct VEC(uint32_t) free;
	uint32_t next;
};

/* What is in force of a service's policy. */
struct policy {
	uint64_t own;
	uint8_t flags; /* enum abi_policy */
	struct VEC(struct abi_rule_key) keys;
};

struct service;
/* A backend of a service. */
struct member {
	struct abi_endpoint_key at;
	uint32_t backend, weight;
	bool wanted;          /* by the set that is being applied */
	bool takes_over;      /* it may have connections that have avoided an ejected backend */
	struct member *same;  /* the next at the same address, of another service */
	uint64_t udp_answers; /* as last read from abi_stats */
	int64_t answered_ns;  /* when a read last found more of them */
};
/* Clients of a service that follow tables of their own (lb_split.c). */
struct split_range {
	struct abi_split_key key;
	struct service *tables; /* owned; it has no members, and is not in by_key */
	uint64_t group;         /* as in ebpf_split_range */
	bool sleeps;            /* it has a sleeper there */
	bool wanted;            /* by the set that is being applied */
};
struct service {
	uint64_t key, pass;
	uint32_t index;
	struct VEC(struct member *) members;
	uint64_t built;   /* hash of the serving backends that its tables are made from; 0: make them anew */
	uint32_t *others; /* by slot of prev: see lb_prev_build(); NULL: none */
	unsigned others_bits;
	bool others_unknown;                     /* after a restart: assume OTHERS_MANY in slots with SLOT_LOOKUP */
	struct VEC(struct abi_range_key) ranges; /* its entries in the table, but for those of before a restart */
	struct VEC(struct split_range) split;
};
#define OTHERS_MANY UINT32_MAX
/* Freed, but a program may still read it. */
struct retired {
	uint64_t at_ms;
	uint64_t table;   /* as in abi_service, or 0 */
	uint32_t backend; /* or 0 */
};

enum ebpf_prog {
	PROG_UPLINK = ENTRY_UPLINK,
	PROG_LO = ENTRY_LO,
	PROG_VXLAN = ENTRY_VXLAN,
	PROG_TASK = ENTRY_TASK,
	PROG_WIREGUARD = ENTRY_WIREGUARD,
	PROG_XDP = ENTRY_MAX,
	PROG_TO_VXLAN, /* A hand-over leaves these two alone, because they know no flows. */
	PROG_TO_WIREGUARD,
	PROG_MAX
};
struct attachment {
	uint64_t pass;
	unsigned ifindex;
	enum ebpf_prog prog;
};

struct ebpf {
	char *pin_dir, *map_dir, *link_dir;
	bool use_tcx;
	const char *headers_reason; /* see ebpf_headers_reason() */
	char xdp_reason[160];
	uint64_t pass;

	struct map maps; /* name -> struct loaded_map, of the first object that has it */
	int btf_fd;      /* of the first object */
	struct VEC(struct loaded_program) programs;
	struct VEC(volatile uint32_t *) trace_switches; /* each object's trace_on */
	bool clients6_on;                               /* map "clients6" has its programs */
	struct abi_config config;                       /* of every program */
	int prog_fd[PROG_MAX], before_fd;               /* before: only of the programs of a hand-over */
	bool handover;
	const char *old_dir;         /* borrowed; the maps that a hand-over takes */
	struct VEC(uint64_t) stamps; /* hashes of the programs in use (programs.c) */
	struct VEC(struct attachment) attached;

	struct table bans;
	uint64_t bans_pass; /* raised whenever all bans are set */
	struct table ifaces, endpoints, vips, ports, host_addrs, nodes, links, subnets, ranges, rules, underlay6;
	struct table split_ranges, host_nets, bare_links;
	struct table senders, lans, members;
	uint64_t tasks_swept;               /* how often these two were (tasks.c) */
	struct map networks;                /* decimal vni -> struct ebpf_network */
	struct growing lru[ABI_ALL_TABLES]; /* the tables that the programs write */
	int table_fd[ABI_ALL_TABLES];       /* theirs; -1: an overflow that does not exist */
	pthread_mutex_t lru_lock; /* held while one of them is replaced, and by whoever reads or writes them */
	int64_t ended_at;         /* ended.c: the earliest time of its next look, and the task with which that begins */
	__be32 ended_task;
	struct {
		uint64_t open, unanswered;
		struct ip_addr busiest; /* a task of the service that has the most */
		int64_t due;
	} flows_counted; /* flows.c: the last count of "flows" */
	bool grows;
	struct growth *growth; /* the thread that enlarges them */
	struct expiry *expiry; /* the thread that deletes their ended entries */
	int drops_fd, events_fd, inserted_fd;
	uint32_t flows_max, caches_max;

	/* shared memory with the kernel */
	struct abi_runtime *runtime;
	uint64_t *published; /* words of struct abi_published; written through published_view */
	struct abi_node *node_cache;
	struct abi_service *services; /* those in use are mapped */
	uint32_t n_services;          /* at most */
	struct growing services_map;
	struct map_view published_view, services_view;
	struct segments backends, stats, slots;

	struct hset policies; /* of struct policy, by own */
	bool policies_whole;  /* who is not in it has no rules; before that, tasks keep those of the last process */
	struct hset by_key;   /* of struct service */
	struct hset by_place; /* of struct member: the first at each address */
	struct index_pool free_services, free_backends, free_segments;
	struct VEC(uint32_t) free_tables[MAGLEV_BITS_MAX + 1]; /* first chunks, by log2 of the slots */
	uint32_t tables_used;
	uint32_t next_uid;
	struct VEC(struct retired) retired;
	size_t retired_first; /* those before are released */

	/* watch.c */
	struct ring_buffer *ring;
	struct reading *reading; /* while it runs */
	unsigned watchers;
	uint64_t unseen; /* EVENT_UNSEEN at the last reading */
};

static inline struct abi_addr ebpf_addr(const struct ip_addr *ip)
{
	struct abi_addr a;

	memcpy(&a, ip->b, sizeof(a));
	return a;
}
static inline struct ip_addr ebpf_ip(const struct abi_addr *a)
{
	struct ip_addr ip;

	memcpy(ip.b, a, sizeof(ip.b));
	return ip;
}

/* addr.c. Prefixes are those of 16 bytes: addr_prefix() makes them. */
uint32_t addr_prefix(const struct ip_addr *ip, unsigned prefix);
struct abi_addr addr_mask(uint32_t prefix);
struct abi_addr addr_masked(const struct abi_addr *a, uint32_t prefix);

/* loaded.c. Errors are -errno. o is loaded, and may be closed afterwards. */
struct bpf_program;
[[nodiscard]] int loaded_add_maps(struct ebpf *e, const struct bpf_object *o);
/* Duplicates fd. */
[[nodiscard]] int loaded_add_program(struct ebpf *e, const struct bpf_program *p, int fd);
/* Forgets the programs from this index on. */
void loaded_drop_programs(struct ebpf *e, size_t first);
/* The map must exist. */
const struct loaded_map *loaded_map(const struct ebpf *e, const char *name);
/* Borrowed; -1: it is not loaded. */
int loaded_program_fd(const struct ebpf *e, const char *name);
bool loaded_is_bss(const struct bpf_map *m);
void loaded_fini(struct ebpf *e);

/* growing.c. Errors are -errno. */
typedef void (*entry_fn)(void *arg, const void *key, const void *value);
/* Every entry of a hash map, also while it changes. */
[[nodiscard]] int map_each(int fd, size_t key_size, size_t value_size, entry_fn fn, void *arg);
/* Where a walk has come to. Threads may share it, and each entry comes to one of them. */
struct map_walk {
	pthread_mutex_t lock;
	uint32_t cursor;
	bool begun, ended;
};
#define MAP_WALK ((struct map_walk){ .lock = PTHREAD_MUTEX_INITIALIZER })
[[nodiscard]] int map_each_of(struct map_walk *w, int fd, size_t key_size, size_t value_size, entry_fn fn, void *arg);
/* Puts maps into a map of maps, with one call where the kernel can: each call waits for an RCU grace period. */
[[nodiscard]] int map_put_maps(int fd, const uint32_t *keys, const int *fds, uint32_t n);
/* Is it a NAME_def of bpf/maps/tables.h? */
bool growing_is_definition(const struct bpf_map *m);
void growing_init(struct growing *g, const struct ebpf *e, const char *name);
/* Adopts the map that is in use and finishes a copy that was cut short, or makes a map for first entries. */
[[nodiscard]] int growing_open(struct growing *g, uint32_t first);
/* Is a map in its place already? */
bool growing_exists(const struct growing *g);
/* What the programs write into a live table meanwhile is kept. */
[[nodiscard]] int growing_resize(struct growing *g, uint32_t size);
/* Entries of a hash map; of an array, the elements up to the last that is not zero. */
[[nodiscard]] int growing_used(const struct growing *g, uint64_t *out);
void growing_close(struct growing *g);

/* table.c. A table starts with what the kernel's map holds, of pass 0. */
[[nodiscard]] int table_open(struct table *t, int fd, uint32_t key_size, uint32_t value_size, uint32_t max);
/* The same for one whose member "growing" is open. */
[[nodiscard]] int table_open_growing(struct table *t);
void table_fini(struct table *t);
/* NULL when absent. */
const void *table_get(const struct table *t, const void *key);
[[nodiscard]] int table_set(struct table *t, const void *key, const void *value, uint64_t pass, const char *what,
                            struct mesh_err *err);
/* Adds a new entry to the copy alone, until table_flush(). False: the key is known, or the table is full. */
[[nodiscard]] bool table_queue(struct table *t, const void *key, const void *value, uint64_t pass);
/* Writes the queued entries in batches. Those that fail stay queued. */
[[nodiscard]] int table_flush(struct table *t, const char *what, struct mesh_err *err);
void table_del(struct table *t, const void *key);
/* Removes what pass did not set; gone (nullable) is called before each removal. */
void table_sweep(struct table *t, uint64_t pass, void (*gone)(void *arg, const void *key, const void *value),
                 void *arg);

/* segments.c. What is there already is adopted; -errno. */
[[nodiscard]] int segments_open(struct segments *s);
void segments_fini(struct segments *s);
/* Adds a segment. MESH_E_EXHAUSTED when there are max. */
[[nodiscard]] int segments_grow(struct segments *s);
static inline uint32_t segments_size(const struct segments *s)
{
	return s->n * s->per;
}
/* i < segments_size(s), of mmapable ones. */
static inline void *segments_at(const struct segments *s, uint32_t i)
{
	return (char *)s->memory[i / s->per] + (size_t)(i % s->per) * s->value_size;
}

/*
 * view.c: a large BPF array in this process's memory. Only the parts in use are mapped, because all that is mapped counts as
 * resident. The others read as zeros and cannot be written.
 */
[[nodiscard]] int view_open(struct map_view *v, int fd, size_t size);
/* False: the element is zero. Some kernels give the process memory when it reads one of these. */
static inline bool view_has(const struct map_view *v, size_t offset)
{
	return v->mapped >> offset / v->part & 1;
}
/* Before the first write to an element; false: no memory. */
[[nodiscard]] bool view_use(struct map_view *v, size_t offset);
void view_close(struct map_view *v);
/*
 * Makes an element of services writable; those of services that exist are. e->services may move. False: no memory.
 */
[[nodiscard]] bool service_room(struct ebpf *e, uint32_t i);
/* Is there a service with this index? */
static inline bool service_there(const struct ebpf *e, uint32_t i)
{
	return i && i < e->services_map.size && view_has(&e->services_view, i * sizeof(*e->services)) &&
	       e->services[i].key;
}

/* counters.c: sums over all CPUs. */
uint64_t counters_sum(int fd, uint32_t i);
struct abi_events counters_events(const struct ebpf *e);
/* Clears the counters of an index that gets a new backend. */
void counters_clear(struct ebpf *e, uint32_t backend);

/* "flows" has room for closed connections beside the open ones. */
static inline uint32_t flows_limit(const struct ebpf *e)
{
	return e->flows_max + e->config.closed_max;
}

/* The names of the tables that the programs write, and of their overflows. */
extern const char *const ebpf_table_names[ABI_ALL_TABLES];

/* opening.c. Opens the LRU tables and the others, after growing_init() of these. With e->grows, the others' empty room is freed. */
[[nodiscard]] int growth_open_tables(struct ebpf *e, struct growing *const *others, size_t n);

/* growth.c */
[[nodiscard]] int growth_start(struct ebpf *e);
/* To be called before a feature makes the programs write to t. The first call may wait for two RCU grace periods. */
void growth_prepare(struct ebpf *e, enum abi_table t);
/* What a sweep has seen of a table. */
struct swept {
	int64_t now;
	uint32_t size;
	uint64_t inserted; /* the programs' count before the sweep */
	uint64_t found, deleted;
};
/* Shrinks a table that has been too large for a minute, or since the start. */
void growth_swept(struct ebpf *e, unsigned t, const struct swept *w);
void growth_stop(struct ebpf *e);

/* expiry.c. expiry_sweep: what its thread does every few seconds, as if it were now. */
[[nodiscard]] int expiry_start(struct ebpf *e);
void expiry_sweep(struct ebpf *e, int64_t now);
void expiry_stop(struct ebpf *e);

/* members.c */
static inline struct abi_backend *backend_at(const struct ebpf *e, uint32_t i)
{
	return (struct abi_backend *)e->backends.memory[i / ABI_SEGMENT_BACKENDS] + i % ABI_SEGMENT_BACKENDS;
}
static inline bool backend_lives(const struct ebpf *e, uint32_t i)
{
	return i && backend_at(e, i)->state != BACKEND_GONE && backend_at(e, i)->state != BACKEND_FREE;
}
/* NULL when unknown. */
struct service *lb_service(const struct ebpf *e, uint64_t key);
/* 0 when unknown. */
uint32_t lb_service_index(const struct ebpf *e, uint64_t key);
/* The first at this address, or NULL. */
struct member *member_at(const struct ebpf *e, uint32_t vni, const struct abi_addr *ip);
struct member *member_find(const struct ebpf *e, const struct service *s, uint32_t vni, const struct abi_addr *ip);
struct member *member_add(struct ebpf *e, struct service *s, uint32_t backend);
/* The caller takes it out of its service's list. */
void member_free(struct ebpf *e, struct member *m);
/* 0 when it is no backend (of any service). */
uint32_t lb_backend_index(const struct ebpf *e, uint32_t vni, const struct abi_addr *ip);
/* The interface behind a local backend came or went (0). */
void lb_set_ifindex(struct ebpf *e, uint32_t vni, const struct abi_addr *ip, uint32_t ifindex, const uint8_t mac[6]);

/* flows.c: the counts of "flows". */
/* Counts the table anew if that is due, and corrects the programs' counts. */
void flows_count(struct ebpf *e, int64_t now);
/* Deletes an entry of "flows", and takes it from the counts. False: it was gone. */
bool flows_delete(struct ebpf *e, const struct abi_flow_key *k, const struct abi_flow *f);

/* lru.c: the tables that the programs write. */
void lru_stats(struct ebpf *e, struct dp_stats *out);
/* Forgets the datagrams that clients exchange with a task address. */
void lru_purge_datagrams(struct ebpf *e, const struct abi_addr *task);

/* endpoints.c. endpoint_refresh: an endpoint's backend or interface changed. */
void endpoint_refresh(struct ebpf *e, uint32_t vni, const struct abi_addr *ip);
void endpoints_sweep(struct ebpf *e);
/* Before a change that leads packets to queued endpoints. A failure is left for the last flush to report. */
void endpoints_flush_early(struct ebpf *e);
/* 0 when no interface has this address; else *out is the interface. */
uint32_t iface_of(const struct ebpf *e, uint32_t vni, const struct abi_addr *ip, const struct abi_iface **out);

/* policy.c */
static inline struct abi_who who_of(uint64_t service)
{
	return (struct abi_who){ .w = { (uint32_t)service, (uint32_t)(service >> 32) } };
}
/* Of a task here at an endpoint that was known, nullable, and is to be ep. */
uint8_t policy_flags(const struct ebpf *e, const struct abi_endpoint *ep, const struct abi_endpoint *known);
void policy_sweep(struct ebpf *e);
void policy_fini(struct ebpf *e);

/* lb_tables.c */
uint64_t lb_now_ns(void);
/* Slots of a table; NULL for 0. */
uint32_t *lb_table(const struct ebpf *e, uint64_t table);
/* 0 when there is no room. */
uint64_t lb_table_alloc(struct ebpf *e, unsigned bits);
uint32_t lb_backend_alloc(struct ebpf *e);
/* Used again once no program can be reading it any more. */
void lb_table_free(struct ebpf *e, uint64_t table);
void lb_backend_free(struct ebpf *e, uint32_t backend);
void lb_retired_release(struct ebpf *e, bool all);
/* A free index below end; 0: there is none. *fresh: it was never used. */
uint32_t index_take(struct index_pool *p, uint32_t end, bool *fresh);
struct lb_adoption {
	uint8_t *used, *bits; /* by first chunk: a table begins here; by segment: the size of its tables */
};
struct lb_adoption *lb_adoption_new(const struct ebpf *e);
/* False: the table is invalid, programs must not read it. */
bool lb_adopt_table(struct ebpf *e, struct lb_adoption *a, uint64_t table);
/* What nobody adopted is free. */
void lb_adoption_end(struct ebpf *e, struct lb_adoption *a);
void lb_tables_fini(struct ebpf *e);

/*
 * lb_prev.c: a previous table, from the service's tables in force and from new, the next one; 0: no memory. The base of
 * a slot is the oldest backend that still lives: its flows are not in "choices". Backends that had the slot since are
 * its others: their flows are in "choices", which SLOT_LOOKUP makes packets look up as long as one of them may live.
 */
uint64_t lb_prev_build(struct ebpf *e, struct service *s, const uint32_t *new, unsigned new_bits);
/*
 * Call it when a backend is gone. Its slots in the previous table get the backend of the current one: its flows have
 * ended, and those of all others are in "choices". Drops the table once it equals the current one, so that packets need
 * not read it.
 */
void lb_prev_clean(struct ebpf *e, struct service *s);
/*
 * To be called before a service's affinity is switched on or off, which changes its hash: builds a previous table for
 * the hash used until now. True: SERVICE_PREV_OTHER has to be set.
 */
bool lb_prev_rehash(struct ebpf *e, struct service *s);
static inline bool lb_prev_is_other(const struct abi_service *a)
{
	return a->prev && (a->flags & SERVICE_PREV_OTHER);
}

/* ranges.c: sets the service's flags and the address ranges of its published ports. */
[[nodiscard]] int lb_set_policy(struct ebpf *e, struct service *s, const struct ebpf_service *w, struct mesh_err *err);
bool lb_has_ejected(const struct ebpf_service *w);
void lb_ranges_fini(struct ebpf *e, struct service *s);
/* The flags of w alone, and more: enum abi_service_flags. */
void lb_set_flags(struct ebpf *e, struct service *s, const struct ebpf_service *w, uint32_t more);

/* lb_split.c. Before anything else of s changes: adds the ranges of w that s lacks. No client gets another backend. */
[[nodiscard]] int lb_split_add(struct ebpf *e, struct service *s, const struct ebpf_service *w, struct mesh_err *err);
/* When s has the members of w: rebuilds the tables of w's ranges, and removes the others. gone: some members are. */
[[nodiscard]] int lb_split_update(struct ebpf *e, struct service *s, const struct ebpf_service *w, bool gone,
                                  struct mesh_err *err);
void lb_split_clear(struct ebpf *e, struct service *s);
uint64_t lb_split_refused(const struct ebpf *e, const struct service *s);
/* After a restart: takes the tables of ranges out of by_index and by_key, and gives them to their services. */
void lb_split_adopt(struct ebpf *e, struct service **by_index);

/* lb.c. lb_service_new: an element of "services" that is not in by_key; NULL: no room. */
struct service *lb_service_new(struct ebpf *e, uint64_t key);
/* Frees the element and its tables. s has no members, ranges or split ranges. */
void lb_service_free(struct ebpf *e, struct service *s);
/* The members that get new flows by their weights. out has room for all members. */
size_t lb_serving(struct ebpf *e, const struct service *s, struct maglev_backend *out);
/* Builds the table of these backends and publishes it, unless it is the one in force. */
[[nodiscard]] int lb_rebuild(struct ebpf *e, struct service *s, const struct maglev_backend *list, size_t n,
                             struct mesh_err *err);
/* After a rebuild: clears backends that are gone from the tables, by one aligned store a slot. any: there are some. */
void lb_clear_gone(struct ebpf *e, struct service *s, bool any);
void lb_adopt(struct ebpf *e);
void lb_fini(struct ebpf *e);
void lb_sweep(struct ebpf *e);

/* bare.c. bare_note: looks at the type of an uplink. bare_fill: makes runtime.bare what the kernel's table says. */
[[nodiscard]] int bare_note(struct ebpf *e, uint32_t ifindex, struct mesh_err *err);
void bare_forget(struct ebpf *e, uint32_t ifindex);
void bare_fill(struct ebpf *e);

/* arrays.c: tables of ports, host addresses, nodes and links, with copies that programs read without a lookup. */
void ports_sweep(struct ebpf *e);
/* All but ports. */
void places_sweep(struct ebpf *e);
/* l: the entry in the table, NULL if there is none any more. */
void arrays_set_link(struct ebpf *e, uint32_t ifindex, const struct abi_link *l);
/* Makes all copies what the kernel's tables say. */
void arrays_fill(struct ebpf *e);

/* programs.c */
struct bpf_object_skeleton;
/*
 * Loads the programs of s, configured as c, or takes those that an earlier daemon loaded from the same bytes. -errno.
 * e does not refer to s afterwards.
 */
[[nodiscard]] int programs_load(struct ebpf *e, struct bpf_object_skeleton *s, const struct abi_config *c);
/* Unpins programs of other builds and configurations. Attached ones run until they are replaced. */
void programs_sweep(struct ebpf *e);
void programs_fini(struct ebpf *e);

/* load.c. ebpf_log_libbpf: sends libbpf's messages to our log; to be called before anything of it that may fail. */
void ebpf_log_libbpf(void);
[[nodiscard]] int ebpf_load(struct ebpf *e, const struct ebpf_config *c, struct mesh_err *err);
void ebpf_unload(struct ebpf *e);
/* Published ports take IPv6 clients from now on, or no longer. Its programs are loaded when they are first needed. */
[[nodiscard]] int ebpf_set_clients6(struct ebpf *e, bool on, struct mesh_err *err);

/* watch.c */
[[nodiscard]] int watch_open(struct ebpf *e, struct mesh_err *err);
void watch_close(struct ebpf *e);

/* attach.c */
[[nodiscard]] int ebpf_attach_prog(struct ebpf *e, enum ebpf_prog p, unsigned ifindex, struct mesh_err *err);
void ebpf_detach_prog(struct ebpf *e, enum ebpf_prog p, unsigned ifindex);
[[nodiscard]] int ebpf_attach_socks(struct ebpf *e, const char *cgroup, struct mesh_err *err);
void ebpf_sweep_attached(struct ebpf *e);
void ebpf_detach_all(struct ebpf *e);
/*
 * Puts h's programs of a hand-over at every hook that has a program of ours; each can call the one it replaces. False:
 * the kernel does not allow that.
 */
bool ebpf_swap_hooks(struct ebpf *h);
void ebpf_remove_dir(const char *dir);

/* stats.c: the words of ABI_DROPS and ABI_EVENTS, by number. */
extern const char *const ebpf_drop_ids[], *const ebpf_drop_texts[], *const ebpf_event_ids[];

/* instance.c. Where maps are pinned: named by ABI_LAYOUT. The caller frees. */
char *ebpf_map_dir(const struct ebpf_config *c);
/* As ebpf_open, with the maps in map_dir and without socket hooks; old_dir (nullable): a hand-over takes those maps. */
[[nodiscard]] int ebpf_open_in(const struct ebpf_config *c, const char *map_dir, const char *old_dir, struct ebpf **out,
                               struct mesh_err *err);

/* handover.c: takes over the maps of another layout, if there are any, and removes them. Failures are logged. */
void ebpf_hand_over(const struct ebpf_config *c, const char *own);
