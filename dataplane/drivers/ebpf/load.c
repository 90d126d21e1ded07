/* SPDX-License-Identifier: GPL-2.0-or-later */
// SPDX-License-Identifier: GPL-2.0-or-later
/* Loading: objects that share their maps through the pin directory. */
#include <arpa/inet.h>
#include <errno.h>
#include <malloc.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <time.h>

#include "base/os/log.h"
#include "bpf/observe/refusals_abi.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "clients6.skel.h"
#include "from_xdp.skel.h"
#include "hooks.skel.h"
#include "sock.skel.h"
#include "xdp6.skel.h"

/* libbpf's first warning of a load that fails, for the error: the others follow from it. One thread loads. */
static thread_local char first_warning[200];
static thread_local bool verifier_refused;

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
	/* Such a kernel also has the source address in bpf_tunnel_key (Linux 5.19), which no verifier checks. */
	{ BPF_PROG_TYPE_CGROUP_SOCK_ADDR, BPF_FUNC_set_retval, "bpf_set_retval in socket hooks (Linux 6.1)" },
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

static int pin_maps(struct ebpf *e, struct bpf_object *o)
{
	struct bpf_map *m;

	bpf_object__for_each_map(m, o)
	{
		/* libbpf comes to this variable after the map, and takes the pinned map for it. */
		bool runtime = streq(bpf_map__name(m), ".data.runtime");
		CLEAN_FREE char *path = xasprintf("%s/%s", e->map_dir, runtime ? "runtime" : bpf_map__name(m));
		if ((bpf_map__is_internal(m) && !runtime) || streq(bpf_map__name(m), "before"))
			continue;
		int rc = growing_is_definition(m) ? bpf_map__set_autocreate(m, false) : bpf_map__set_pin_path(m, path);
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

/* The coarse clock advances with the jiffies. */
static uint32_t jiffy_ns(void)
{
	struct timespec step = { 0 };

	clock_getres(CLOCK_MONOTONIC_COARSE, &step);
	return (uint32_t)step.tv_nsec;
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
		.jiffy_ns = jiffy_ns(),
	};
}

/* two_kinds: the object also has programs for a hand-over. Those for IPv6 clients have none (keeps_to_before() in bpf/packet/tc.h). */
static int load_object(struct ebpf *e, struct bpf_object_skeleton *s, struct abi_config *config, bool two_kinds)
{
	*config = e->config;
	if (two_kinds)
		choose_programs(*s->obj, e->handover);
	else
		config->handover = 0;
	int rc = pin_maps(e, *s->obj);
	return rc ? rc : programs_load(e, s, config);
}

#define LOAD(e, name, two_kinds)                                                                                       \
	({                                                                                                             \
		static_assert(offsetof(struct name##__bss, trace_on) == 0, "loaded.c maps the first word");            \
		verifier_refused = false;                                                                              \
		first_warning[0] = '\0';                                                                               \
		struct name *_s = name##__open();                                                                      \
		int _rc = _s ? load_object(e, _s->skeleton, (void *)&_s->rodata->config, two_kinds) : -errno;          \
		name##__destroy(_s);                                                                                   \
		_rc;                                                                                                   \
	})
#define PROG_FD(e, name) loaded_program_fd(e, (e)->handover ? #name "_handover" : #name)

static int load_all(struct ebpf *e)
{
	int rc = LOAD(e, hooks_bpf, true);

	return rc ? rc : LOAD(e, sock_bpf, true);
}

/* Optional: without it tc does everything. */
static void load_xdp(struct ebpf *e, const struct ebpf_config *c)
{
	e->prog_fd[PROG_XDP] = -1;
	if (!c->xdp)
		return;
	int rc = LOAD(e, from_xdp_bpf, true);
	if (rc) {
		snprintf(e->xdp_reason, sizeof(e->xdp_reason), "the kernel does not take the program (%s, %.100s)",
		         strerror(-rc), first_warning);
		return;
	}
	e->prog_fd[PROG_XDP] = PROG_FD(e, from_xdp);
}

/* Without these, tc forwards what comes by IPv6. */
static void set_xdp6(struct ebpf *e, bool on)
{
	int fd = e->prog_fd[PROG_XDP] >= 0 ? loaded_map(e, "xdp6")->fd : -1, rc = 0;

	if (fd < 0)
		return;
	if (on && loaded_program_fd(e, "xdp_client6") < 0)
		rc = LOAD(e, xdp6_bpf, false);
	if (rc) {
		log_warn("no XDP for IPv6 clients error=%s", first_warning);
		return;
	}
	for (uint32_t i = 0; i < XDP6_MAX; i++) {
		if (!on) {
			(void)bpf_map_delete_elem(fd, &i); /* fails when there is none, which is what we want */
			continue;
		}
		int prog = loaded_program_fd(e, i == XDP6_CLIENT ? "xdp_client6" : "xdp_answer6");
		if (bpf_map_update_elem(fd, &i, &prog, BPF_ANY))
			log_warn("no XDP for IPv6 clients error=%s", strerror(errno));
	}
}

int ebpf_set_clients6(struct ebpf *e, bool on, struct mesh_err *err)
{
	bool loads = on && loaded_program_fd(e, "inbound6") < 0;
	int fd = loaded_map(e, "clients6")->fd, rc = loads ? LOAD(e, clients6_bpf, false) : 0;
	uint32_t zero = 0;

	if (on && e->clients6_on) /* the kernel changes running code, and waits */
		return 0;
	e->clients6_on = false;
	if (rc)
		return mesh_fail(err, rc, "loading the BPF programs for IPv6 clients (%s)", first_warning);
	if (!on)
		(void)bpf_map_delete_elem(fd, &zero); /* fails when there is none, which is what we want */
	set_xdp6(e, on);
	if (loads)
		malloc_trim(0);
	if (!on)
		return 0;
	int prog = loaded_program_fd(e, "inbound6");
	rc = bpf_map_update_elem(fd, &zero, &prog, BPF_ANY) ? -errno : 0;
	e->clients6_on = !rc;
	return rc ? mesh_fail(err, rc, "the BPF programs for IPv6 clients") : 0;
}

static void *map_memory(const struct loaded_map *m)
{
	size_t size = (size_t)m->value_size * m->max_entries;
	size_t page = (size_t)sysconf(_SC_PAGESIZE);
	void *p = mmap(NULL, (size + page - 1) & ~(page - 1), PROT_READ | PROT_WRITE, MAP_SHARED, m->fd, 0);

	return p == MAP_FAILED ? NULL : p;
}

static void unmap_memory(const struct loaded_map *m, void *p)
{
	size_t size = (size_t)m->value_size * m->max_entries;
	size_t page = (size_t)sysconf(_SC_PAGESIZE);

	munmap(p, (size + page - 1) & ~(page - 1));
}

static void *open_view(struct map_view *v, const struct loaded_map *m)
{
	return view_open(v, m->fd, (size_t)m->value_size * m->max_entries) ? NULL : v->base;
}

static int open_growing(struct ebpf *e)
{
	struct table *tables[] = { &e->endpoints, &e->vips, &e->ports };
	static const char *const names[] = { "endpoints", "vips", "ports" };
	struct growing *others[ARRAY_SIZE(tables) + 1] = { [ARRAY_SIZE(tables)] = &e->services_map };

	for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
		others[i] = &tables[i]->growing;
		growing_init(others[i], e, names[i]);
	}
	growing_init(&e->services_map, e, "services");
	int rc = growth_open_tables(e, others, ARRAY_SIZE(others));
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
		const struct loaded_map *m;
	} all[] = {
		{ &e->ifaces, loaded_map(e, "ifaces") },
		{ &e->nodes, loaded_map(e, "nodes") },
		{ &e->host_addrs, loaded_map(e, "host_addrs") },
		{ &e->subnets, loaded_map(e, "subnets") },
		{ &e->ranges, loaded_map(e, "ranges") },
		{ &e->links, loaded_map(e, "links") },
		{ &e->rules, loaded_map(e, "rules") },
		{ &e->underlay6, loaded_map(e, "underlay6") },
		{ &e->senders, loaded_map(e, "senders") },
		{ &e->lans, loaded_map(e, "lans") },
		{ &e->members, loaded_map(e, "members") },
		{ &e->host_nets, loaded_map(e, "host_nets") },
		{ &e->bare_links, loaded_map(e, "bare_links") },
		{ &e->bans, loaded_map(e, "bans") },
		{ &e->split_ranges, loaded_map(e, "split_ranges") },
	};

	e->policies = HSET(struct policy, own);
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		int rc = table_open(all[i].t, all[i].m->fd, all[i].m->key_size, all[i].m->value_size,
		                    all[i].m->max_entries);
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
		const struct loaded_map *m;
		struct segments is;
	} all[] = {
		{ &e->backends,
		  loaded_map(e, "backends"),
		  { .type = BPF_MAP_TYPE_ARRAY,
		    .flags = BPF_F_MMAPABLE,
		    .value_size = sizeof(struct abi_backend),
		    .per = ABI_SEGMENT_BACKENDS } },
		{ &e->stats,
		  loaded_map(e, "backend_stats"),
		  { .type = BPF_MAP_TYPE_PERCPU_ARRAY,
		    .value_size = sizeof(struct abi_stats),
		    .per = ABI_SEGMENT_BACKENDS } },
		{ &e->slots,
		  loaded_map(e, "slots"),
		  { .type = BPF_MAP_TYPE_ARRAY,
		    .flags = BPF_F_MMAPABLE,
		    .value_size = sizeof(struct abi_chunk),
		    .per = ABI_SEGMENT_CHUNKS } },
	};

	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		all[i].is.fd = all[i].m->fd;
		all[i].is.max = all[i].m->max_entries;
		*all[i].s = all[i].is;
		int rc = segments_open(all[i].s);
		if (rc)
			return rc;
	}
	return 0;
}

static int open_maps(struct ebpf *e)
{
	e->inserted_fd = loaded_map(e, "inserted")->fd;
	e->drops_fd = loaded_map(e, "drops")->fd;
	e->events_fd = loaded_map(e, "events")->fd;
	e->runtime = map_memory(loaded_map(e, "runtime"));
	e->node_cache = map_memory(loaded_map(e, "node_cache"));
	e->published = open_view(&e->published_view, loaded_map(e, "published"));
	if (!e->runtime || !e->published || !e->node_cache)
		return -ENOMEM;
	if (!e->runtime->names[0] && getrandom(e->runtime->names, sizeof(e->runtime->names), 0) < 0)
		return -errno;
	int rc = open_segments(e);
	rc = rc ? rc : open_growing(e);
	rc = rc ? rc : open_tables(e);
	if (!rc && e->grows)
		rc = growth_start(e);
	if (!rc && e->grows)
		rc = expiry_start(e);
	if (!rc)
		arrays_fill(e);
	return rc;
}

/* Loading does not check the flags of helpers: one packet is sent through a program that uses them. */
static const char *headers_reason(struct ebpf *e, const struct ebpf_config *c)
{
	uint8_t frame[128] = { [12] = 0x08, [14] = 0x45, [17] = 114, [22] = 64, [23] = IPPROTO_UDP };
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = frame, .data_size_in = sizeof(frame), .repeat = 1);

	if (c->no_own_tunnel || !c->tunnel_port)
		return "as configured";
	if (bpf_prog_test_run_opts(loaded_program_fd(e, "probe_tunnel"), &o) || o.retval != 0)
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
	e->config.closed_max = sizes_closed(e->flows_max);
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
	e->prog_fd[PROG_TO_VXLAN] = loaded_program_fd(e, "to_vxlan");
	e->prog_fd[PROG_TO_WIREGUARD] = loaded_program_fd(e, "to_wireguard");
	e->before_fd = loaded_map(e, "before")->fd;
	int inbound = PROG_FD(e, inbound);
	if (bpf_map_update_elem(loaded_map(e, "inbound_prog")->fd, &(uint32_t){ 0 }, &inbound, BPF_ANY))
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

	expiry_stop(e);
	growth_stop(e);
	for (unsigned t = 0; t < ABI_ALL_TABLES; t++)
		growing_close(&e->lru[t]);
	for (size_t i = 0; i < ARRAY_SIZE(tables); i++)
		table_fini(tables[i]);
	policy_fini(e);
	if (e->runtime)
		unmap_memory(loaded_map(e, "runtime"), e->runtime);
	if (e->node_cache)
		unmap_memory(loaded_map(e, "node_cache"), e->node_cache);
	view_close(&e->services_view);
	growing_close(&e->services_map);
	view_close(&e->published_view);
	segments_fini(&e->backends);
	segments_fini(&e->stats);
	segments_fini(&e->slots);
	programs_fini(e);
	loaded_fini(e);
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
