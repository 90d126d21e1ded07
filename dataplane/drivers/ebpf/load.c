/* SPDX-License-Identifier: GPL-2.0-or-later */
// SPDX-License-Identifier: GPL-2.0-or-later
/* Loading: objects that share their maps through the pin directory. */
#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "base/log.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "clients6.skel.h"
#include "from_xdp.skel.h"
#include "hooks.skel.h"
#include "sock.skel.h"
#include "xdp6.skel.h"

/* libbpf's first warning of a load that fails, for the error: the others follow from it. One thread loads. */
static _Thread_local char first_warning[200];
static _Thread_local bool verifier_refused;

/*
 * text: libbpf's warning "prog 'NAME': -- BEGIN PROG LOAD LOG --" with the verifier's log. The verifier gives its reason
 * in one or two lines after the last instruction, which begins with its number, and before its statistics.
 */
static void note_refusal(char *text)
{
	const char *name = strchr(strsep(&text, "\n"), '\''), *reason[2] = { "", "" };
	for (const char *line;
	     (line = strsep(&text, "\n")) && strncmp(line, "processed ", 10) != 0 && strncmp(line, "-- END", 6) != 0;) {
		bool is_code = (*line >= '0' && *line <= '9') || *line == ';';
		reason[0] = is_code ? "" : reason[1];
		reason[1] = is_code ? "" : line;
	}
	verifier_refused = name && *reason[1];
	if (verifier_refused)
		snprintf(first_warning, sizeof(first_warning), "the verifier refuses %.*s: %s%s%s",
		         (int)strcspn(name + 1, "'"), name + 1, reason[0], *reason[0] ? "; " : "", reason[1]);
}

static int on_libbpf_print(enum libbpf_print_level level, const char *fmt, va_list args)
{
	char line[512];

	if (level > LIBBPF_WARN)
		return 0;
	if (strstr(fmt, "BEGIN PROG LOAD LOG")) {
		char *log;
		if (vasprintf(&log, fmt, args) >= 0) {
			note_refusal(log);
			free(log);
		}
		return 0;
	}
	vsnprintf(line, sizeof(line), fmt, args);
	line[strcspn(line, "\n")] = '\0';
	/* clsact is there already, which is fine. */
	if (!strstr(line, "Exclusivity flag on")) {
		if (!first_warning[0])
			snprintf(first_warning, sizeof(first_warning), "%s", line);
		log_debug("libbpf %s", line);
	}
	return 0;
}

void ebpf_log_libbpf(void)
{
	libbpf_set_print(on_libbpf_print);
}

static const struct {
	enum bpf_prog_type type;
	enum bpf_func_id func;
	const char *what;
} needed[] = {
	{ BPF_PROG_TYPE_SCHED_CLS, BPF_FUNC_redirect_peer, "bpf_redirect_peer (Linux 5.10)" },
	{ BPF_PROG_TYPE_SCHED_CLS, BPF_FUNC_redirect_neigh, "bpf_redirect_neigh (Linux 5.10)" },
	{ BPF_PROG_TYPE_SCHED_CLS, BPF_FUNC_ktime_get_coarse_ns, "bpf_ktime_get_coarse_ns (Linux 5.11)" },
	{ BPF_PROG_TYPE_SCHED_CLS, BPF_FUNC_skc_lookup_tcp, "bpf_skc_lookup_tcp (CONFIG_INET)" },
	{ BPF_PROG_TYPE_SCHED_CLS, BPF_FUNC_skb_set_tunnel_key, "bpf_skb_set_tunnel_key" },
	{ BPF_PROG_TYPE_CGROUP_SOCK_ADDR, BPF_FUNC_get_netns_cookie, "cgroup socket hooks (CONFIG_CGROUP_BPF)" },
};

int ebpf_probe(struct mesh_err *err)
{
	ebpf_log_libbpf();
	int rc = libbpf_probe_bpf_map_type(BPF_MAP_TYPE_ARRAY, NULL);
	if (rc == -EPERM || (rc == 0 && geteuid() != 0))
		return mesh_fail_as(err, CAUSE_BPF_RIGHTS, -EPERM,
		                    "eBPF needs CAP_BPF, CAP_NET_ADMIN and CAP_SYS_ADMIN");
	if (rc <= 0)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "this kernel has no bpf() system call");
	if (libbpf_probe_bpf_prog_type(BPF_PROG_TYPE_SCHED_CLS, NULL) <= 0)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "this kernel lacks tc programs (CONFIG_NET_CLS_BPF)");
	for (size_t i = 0; i < ARRAY_SIZE(needed); i++)
		if (libbpf_probe_bpf_helper(needed[i].type, needed[i].func, NULL) <= 0)
			return mesh_fail(err, MESH_E_UNSUPPORTED, "this kernel lacks %s", needed[i].what);
	return 0;
}

/* The size of a map that depends on --flows; 0: it does not. */
static uint32_t size_by_flows(const struct ebpf *e, const struct bpf_map *m)
{
	const char *name = bpf_map__name(m);

	if (streq(name, "flows"))
		return flows_size(e);
	if (streq(name, "closed"))
		return RING_MAX * e->config.closed_max;
	bool lru = growing_is_definition(m) && bpf_map__type(m) == BPF_MAP_TYPE_LRU_HASH;
	return lru && strncmp(name, "syn", 3) != 0 && !streq(name, "talks_def") ? e->flows_max : 0;
}

static int pin_maps(struct ebpf *e, struct bpf_object *o)
{
	struct bpf_map *m;

	bpf_object__for_each_map(m, o)
	{
		/* libbpf comes to this variable after the map, and takes the pinned map for it. */
		bool runtime = streq(bpf_map__name(m), ".data.runtime");
		CLEAN_FREE char *path = xasprintf("%s/%s", e->map_dir, runtime ? "runtime" : bpf_map__name(m));
		int rc = 0;
		if ((bpf_map__is_internal(m) && !runtime) || streq(bpf_map__name(m), "before"))
			continue;
		if (size_by_flows(e, m))
			rc = bpf_map__set_max_entries(m, size_by_flows(e, m));
		if (!rc)
			rc = growing_is_definition(m) ? bpf_map__set_autocreate(m, false)
			                              : bpf_map__set_pin_path(m, path);
		if (rc)
			return rc;
	}
	return 0;
}

/* Every tc and XDP program is there twice, see bpf/maps/handover.h. */
static void choose_programs(struct bpf_object *o, bool handover)
{
	struct bpf_program *p;

	bpf_object__for_each_program(p, o)
	{
		if (bpf_program__type(p) == BPF_PROG_TYPE_SCHED_CLS || bpf_program__type(p) == BPF_PROG_TYPE_XDP)
			bpf_program__set_autoload(p, (strstr(bpf_program__name(p), "_handover") != NULL) == handover);
	}
}

static struct abi_config abi_config_of(const struct ebpf_config *c, bool handover)
{
	return (struct abi_config){
		.self = ebpf_addr(&c->self),
		.source = ebpf_addr(ip_addr_is_none(&c->source) ? &c->self : &c->source),
		.underlay6 = ebpf_addr(&c->underlay6),
		.vxlan_ifindex = c->vxlan_ifindex,
		.lo_ifindex = if_nametoindex("lo"),
		.zero_csum = !c->udp_csum,
		.test_tunnel = c->test_tunnel,
		.test_room = c->test_room,
		.tunnel_port = htons(c->tunnel_port),
		.handover = handover,
	};
}

/* two_kinds: the object also has programs for a hand-over. Those for IPv6 clients have none (keeps_to_before() in bpf/packet/tc.h). */
#define LOAD_OF(e, field, name, two_kinds)                                                                             \
	({                                                                                                             \
		int _rc = 0;                                                                                           \
		verifier_refused = false;                                                                              \
		first_warning[0] = '\0';                                                                               \
		(e)->field = name##__open();                                                                           \
		if (!(e)->field) {                                                                                     \
			_rc = -errno;                                                                                  \
		} else {                                                                                               \
			struct abi_config *_config = (void *)&(e)->field->rodata->config;                              \
			*_config = (e)->config;                                                                        \
			if (two_kinds)                                                                                 \
				choose_programs((e)->field->obj, (e)->handover);                                       \
			else                                                                                           \
				_config->handover = 0;                                                                 \
			_rc = pin_maps(e, (e)->field->obj);                                                            \
			_rc = _rc ? _rc : programs_load(e, (e)->field->skeleton, _config);                             \
		}                                                                                                      \
		_rc;                                                                                                   \
	})
#define LOAD(e, field, name) LOAD_OF(e, field, name, true)
/* While somebody watches, these come later than the others, and have to know. */
#define LOAD6(e, field, name)                                                                                          \
	({                                                                                                             \
		int _rc6 = LOAD_OF(e, field, name, false);                                                             \
		if (!_rc6)                                                                                             \
			(e)->field->bss->trace_on = (e)->hooks->bss->trace_on;                                         \
		_rc6;                                                                                                  \
	})

static int load_all(struct ebpf *e)
{
	int rc = LOAD(e, hooks, hooks_bpf);

	return rc ? rc : LOAD(e, sock, sock_bpf);
}

/* Optional: without it tc does everything. */
static void load_xdp(struct ebpf *e, const struct ebpf_config *c)
{
	e->prog_fd[PROG_XDP] = -1;
	if (!c->xdp)
		return;
	int rc = LOAD(e, xdp, from_xdp_bpf);
	if (rc) {
		snprintf(e->xdp_reason, sizeof(e->xdp_reason), "the kernel does not take the program (%s, %.100s)",
		         strerror(-rc), first_warning);
		from_xdp_bpf__destroy(e->xdp);
		e->xdp = NULL;
		return;
	}
	e->prog_fd[PROG_XDP] = programs_fd(e, e->handover ? e->xdp->progs.from_xdp_handover : e->xdp->progs.from_xdp);
}

/* Without these, tc forwards what comes by IPv6. */
static void set_xdp6(struct ebpf *e, bool on)
{
	int fd = e->xdp ? bpf_map__fd(e->xdp->maps.xdp6) : -1, rc = 0;

	if (fd < 0)
		return;
	if (on && !e->xdp6)
		rc = LOAD6(e, xdp6, xdp6_bpf);
	if (rc) {
		log_warn("no XDP for IPv6 clients error=%s", first_warning);
		xdp6_bpf__destroy(TAKE(e->xdp6));
		return;
	}
	for (uint32_t i = 0; i < XDP6_MAX; i++) {
		if (!on) {
			(void)bpf_map_delete_elem(fd, &i); /* fails when there is none, which is what we want */
			continue;
		}
		int prog = programs_fd(e, i == XDP6_CLIENT ? e->xdp6->progs.xdp_client6 : e->xdp6->progs.xdp_answer6);
		if (bpf_map_update_elem(fd, &i, &prog, BPF_ANY))
			log_warn("no XDP for IPv6 clients error=%s", strerror(errno));
	}
}

int ebpf_set_clients6(struct ebpf *e, bool on, struct mesh_err *err)
{
	int fd = bpf_map__fd(e->hooks->maps.clients6), rc = on && !e->clients6 ? LOAD6(e, clients6, clients6_bpf) : 0;
	uint32_t zero = 0;

	if (on && e->clients6_on) /* the kernel changes running code, and waits */
		return 0;
	e->clients6_on = false;
	if (rc) {
		clients6_bpf__destroy(e->clients6);
		e->clients6 = NULL;
		return mesh_fail(err, rc, "loading the BPF programs for IPv6 clients (%s)", first_warning);
	}
	if (!on)
		(void)bpf_map_delete_elem(fd, &zero); /* fails when there is none, which is what we want */
	set_xdp6(e, on);
	if (!on)
		return 0;
	int prog = programs_fd(e, e->clients6->progs.inbound6);
	rc = bpf_map_update_elem(fd, &zero, &prog, BPF_ANY) ? -errno : 0;
	e->clients6_on = !rc;
	return rc ? mesh_fail(err, rc, "the BPF programs for IPv6 clients") : 0;
}

static void *map_memory(const struct bpf_map *m)
{
	size_t size = (size_t)bpf_map__value_size(m) * bpf_map__max_entries(m);
	size_t page = (size_t)sysconf(_SC_PAGESIZE);
	void *p = mmap(NULL, (size + page - 1) & ~(page - 1), PROT_READ | PROT_WRITE, MAP_SHARED, bpf_map__fd(m), 0);

	return p == MAP_FAILED ? NULL : p;
}

static void unmap_memory(const struct bpf_map *m, void *p)
{
	size_t size = (size_t)bpf_map__value_size(m) * bpf_map__max_entries(m);
	size_t page = (size_t)sysconf(_SC_PAGESIZE);

	if (p)
		munmap(p, (size + page - 1) & ~(page - 1));
}

static void *open_view(struct map_view *v, const struct bpf_map *m)
{
	return view_open(v, bpf_map__fd(m), (size_t)bpf_map__value_size(m) * bpf_map__max_entries(m)) ? NULL : v->base;
}

static int open_growing(struct ebpf *e)
{
	struct table *tables[] = { &e->endpoints, &e->vips, &e->ports };
	static const char *const names[] = { "endpoints", "vips", "ports" };
	struct growing *others[ARRAY_SIZE(tables) + 1] = { [ARRAY_SIZE(tables)] = &e->services_map };

	for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
		others[i] = &tables[i]->growing;
		if (!growing_init(others[i], e->hooks->obj, e->map_dir, names[i]))
			return MESH_E_NOT_FOUND;
	}
	if (!growing_init(&e->services_map, e->hooks->obj, e->map_dir, "services"))
		return MESH_E_NOT_FOUND;
	int rc = growth_open_tables(e, e->hooks->obj, others, ARRAY_SIZE(others));
	for (size_t i = 0; i < ARRAY_SIZE(tables) && !rc; i++)
		rc = table_open_growing(tables[i]);
	rc = rc ? rc : view_open(&e->services_view, e->services_map.fd, e->services_map.size * sizeof(*e->services));
	e->services = (struct abi_service *)e->services_view.base;
	e->n_services = e->services_map.limit;
	return rc;
}

static int open_tables(struct ebpf *e)
{
	struct {
		struct table *t;
		struct bpf_map *m;
	} all[] = {
		{ &e->ifaces, e->hooks->maps.ifaces },
		{ &e->nodes, e->hooks->maps.nodes },
		{ &e->host_addrs, e->hooks->maps.host_addrs },
		{ &e->subnets, e->hooks->maps.subnets },
		{ &e->ranges, e->hooks->maps.ranges },
		{ &e->links, e->hooks->maps.links },
		{ &e->rules, e->hooks->maps.rules },
		{ &e->underlay6, e->hooks->maps.underlay6 },
		{ &e->senders, e->hooks->maps.senders },
		{ &e->lans, e->hooks->maps.lans },
		{ &e->members, e->hooks->maps.members },
		{ &e->host_nets, e->hooks->maps.host_nets },
		{ &e->bare_links, e->hooks->maps.bare_links },
		{ &e->bans, e->hooks->maps.bans },
		{ &e->split_ranges, e->hooks->maps.split_ranges },
	};

	e->policies = HSET(struct policy, own);
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		int rc = table_open(all[i].t, bpf_map__fd(all[i].m), bpf_map__key_size(all[i].m),
		                    bpf_map__value_size(all[i].m), bpf_map__max_entries(all[i].m));
		if (rc)
			return rc;
	}
	return 0;
}

/* Types and sizes as in bpf/maps/maps.h: libbpf does not keep those of inner maps. */
static int open_segments(struct ebpf *e)
{
	struct {
		struct segments *s;
		struct bpf_map *m;
		struct segments is;
	} all[] = {
		{ &e->backends,
		  e->hooks->maps.backends,
		  { .type = BPF_MAP_TYPE_ARRAY,
		    .flags = BPF_F_MMAPABLE,
		    .value_size = sizeof(struct abi_backend),
		    .per = ABI_SEGMENT_BACKENDS } },
		{ &e->stats,
		  e->hooks->maps.backend_stats,
		  { .type = BPF_MAP_TYPE_PERCPU_ARRAY,
		    .value_size = sizeof(struct abi_stats),
		    .per = ABI_SEGMENT_BACKENDS } },
		{ &e->slots,
		  e->hooks->maps.slots,
		  { .type = BPF_MAP_TYPE_ARRAY,
		    .flags = BPF_F_MMAPABLE,
		    .value_size = sizeof(struct abi_chunk),
		    .per = ABI_SEGMENT_CHUNKS } },
	};

	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		all[i].is.fd = bpf_map__fd(all[i].m);
		all[i].is.max = bpf_map__max_entries(all[i].m);
		*all[i].s = all[i].is;
		int rc = segments_open(all[i].s);
		if (rc)
			return rc;
	}
	return 0;
}

static int open_maps(struct ebpf *e)
{
	e->inserted_fd = bpf_map__fd(e->hooks->maps.inserted);
	e->drops_fd = bpf_map__fd(e->hooks->maps.drops);
	e->events_fd = bpf_map__fd(e->hooks->maps.events);
	e->runtime = map_memory(e->hooks->maps.runtime);
	e->node_cache = map_memory(e->hooks->maps.node_cache);
	e->published = open_view(&e->published_view, e->hooks->maps.published);
	if (!e->runtime || !e->published || !e->node_cache)
		return -ENOMEM;
	if (!e->runtime->names[0] && getrandom(e->runtime->names, sizeof(e->runtime->names), 0) < 0)
		return -errno;
	int rc = open_segments(e);
	rc = rc ? rc : open_growing(e);
	rc = rc ? rc : open_tables(e);
	if (!rc && e->grows)
		rc = growth_start(e, e->hooks->obj);
	if (!rc)
		arrays_fill(e);
	return rc;
}

#define PROG_FD(e, name) programs_fd(e, (e)->handover ? (e)->hooks->progs.name##_handover : (e)->hooks->progs.name)

/* Loading does not check the flags of helpers: one packet is sent through a program that uses them. */
static const char *headers_reason(struct ebpf *e, const struct ebpf_config *c)
{
	uint8_t frame[128] = { [12] = 0x08, [14] = 0x45, [17] = 114, [22] = 64, [23] = IPPROTO_UDP };
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = frame, .data_size_in = sizeof(frame), .repeat = 1);

	if (c->no_own_tunnel || !c->tunnel_port)
		return "as configured";
	if (bpf_prog_test_run_opts(programs_fd(e, e->hooks->progs.probe_tunnel), &o) || o.retval != 0)
		return "this kernel's bpf_skb_adjust_room does not know tunnelled Ethernet (Linux 5.13)";
	return NULL;
}

int ebpf_load(struct ebpf *e, const struct ebpf_config *c, struct mesh_err *err)
{
	int rc;

	ebpf_log_libbpf();
	if ((mkdir(c->pin_dir, 0700) && errno != EEXIST) || (mkdir(e->map_dir, 0700) && errno != EEXIST) ||
	    (mkdir(e->link_dir, 0700) && errno != EEXIST))
		return mesh_fail(err, -errno, "bpf pin directory '%s'", c->pin_dir);
	e->config = abi_config_of(c, e->handover);
	e->config.closed_max = e->flows_max / 8 * 2;
	rc = load_all(e);
	if (rc)
		return mesh_fail_as(err, verifier_refused ? CAUSE_BPF_VERIFIER : CAUSE_NONE, rc,
		                    "loading the BPF programs (%s)", first_warning);
	rc = open_maps(e);
	if (rc)
		return mesh_fail(err, rc, "opening the BPF maps");
	e->headers_reason = headers_reason(e, c);
	ebpf_via_device(e, false);
	e->prog_fd[PROG_UPLINK] = PROG_FD(e, from_uplink);
	e->prog_fd[PROG_LO] = PROG_FD(e, from_lo);
	e->prog_fd[PROG_VXLAN] = PROG_FD(e, from_vxlan);
	e->prog_fd[PROG_TASK] = PROG_FD(e, from_task);
	e->prog_fd[PROG_WIREGUARD] = PROG_FD(e, from_wireguard);
	e->before_fd = bpf_map__fd(e->hooks->maps.before);
	int inbound = PROG_FD(e, inbound);
	if (bpf_map_update_elem(bpf_map__fd(e->hooks->maps.inbound_prog), &(uint32_t){ 0 }, &inbound, BPF_ANY))
		return mesh_fail(err, -errno, "connecting the BPF programs");
	load_xdp(e, c);
	return 0;
}

void ebpf_unload(struct ebpf *e)
{
	struct table *tables[] = { &e->senders, &e->lans,       &e->ifaces,      &e->endpoints, &e->vips,
		                   &e->ports,   &e->host_addrs, &e->nodes,       &e->subnets,   &e->ranges,
		                   &e->links,   &e->rules,      &e->underlay6,   &e->host_nets, &e->bare_links,
		                   &e->bans,    &e->members,    &e->split_ranges };

	growth_stop(e);
	for (enum abi_table t = 0; t < TABLE_MAX; t++)
		growing_close(&e->lru[t]);
	for (size_t i = 0; i < ARRAY_SIZE(tables); i++)
		table_fini(tables[i]);
	policy_fini(e);
	if (e->hooks) {
		unmap_memory(e->hooks->maps.runtime, e->runtime);
		unmap_memory(e->hooks->maps.node_cache, e->node_cache);
	}
	view_close(&e->services_view);
	growing_close(&e->services_map);
	view_close(&e->published_view);
	segments_fini(&e->backends);
	segments_fini(&e->stats);
	segments_fini(&e->slots);
	programs_fini(e);
	hooks_bpf__destroy(e->hooks);
	sock_bpf__destroy(e->sock);
	from_xdp_bpf__destroy(e->xdp);
	clients6_bpf__destroy(e->clients6);
	xdp6_bpf__destroy(e->xdp6);
}

const char *ebpf_headers_reason(const struct ebpf *e)
{
	return e->headers_reason;
}

const char *ebpf_device_reason(const struct ebpf *e)
{
	return e->config.underlay6.w[0] ? "nodes reach each other by IPv6" : e->headers_reason;
}

void ebpf_via_device(struct ebpf *e, bool device)
{
	e->runtime->via_device = device || ebpf_device_reason(e);
}
