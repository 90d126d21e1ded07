/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Follows the machine's firewall, and has the driver lead the first packets of clients through it while it has rules
 * that could concern them (docs/internals/filtering.md).
 */
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/firewall/private.h"
#include "dataplane/firewall/survey.h"
#include "dataplane/firewall/table.h"
#include "dataplane/firewall/zone.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nft/foreign.h"

#define EVERY_NS NS_PER_SEC /* iptables-legacy sends no notifications */
#define PAUSE_NS (20 * NS_PER_MS)
#define STEPS_MAX 16 /* in one look */
#define DEVICE_MTU 65535

struct dp_firewall {
	struct fw_tables nft, legacy;
	uint32_t generation;     /* of nft */
	bool surveyed;           /* nft has been read */
	bool wired, tables;      /* ebpf: our devices and routes, and our tables, need no look */
	bool private;            /* the tables of private.h need no look */
	bool unused[2];          /* by protocol: no packet is on its way through our table */
	int ifindex, in_ifindex; /* of the two devices */
	struct port_set targets;
	struct zone zone;
	int monitor;            /* -1: none */
	int64_t at, not_before; /* the next look */
	char problem[256];      /* "": none */
};

static bool is_ebpf(const struct dp *d)
{
	return d->drv == &dp_driver_ebpf;
}

static unsigned protocol_bit(bool six)
{
	return six ? FW_IPV6 : FW_IPV4;
}

/* ---- the rules of others ------------------------------------------------------------------------- */

static int survey(struct dp *d, struct mesh_err *err)
{
	struct dp_firewall *f = d->firewall;
	uint32_t now;
	int rc = foreign_generation(d->foreign, &now);
	if (!rc && (!f->surveyed || now != f->generation)) {
		fw_tables_fini(&f->nft);
		rc = fw_survey_nft(d->foreign, d->name, &f->nft);
		f->generation = now;
		f->surveyed = !rc;
		f->tables = f->private = false;
	}
	fw_tables_fini(&f->legacy);
	rc = rc ? rc : fw_survey_legacy(&f->legacy);
	return rc ? mesh_fail(err, rc, "reading the rules") : 0;
}

/* NULL past the last. */
static const struct fw_table *table_at(const struct dp_firewall *f, size_t i)
{
	return i < f->nft.len ? f->nft.data[i] : i - f->nft.len < f->legacy.len ? f->legacy.data[i - f->nft.len] : NULL;
}

static unsigned concerned(const struct dp *d)
{
	const struct fw_table *t;
	unsigned protocols = 0;
	for (size_t i = 0; (t = table_at(d->firewall, i)); i++)
		if (fw_concerns(t, d->name))
			protocols |= t->protocols;
	return access("/proc/sys/net/ipv6", F_OK) == 0 ? protocols : protocols & FW_IPV4;
}

/* Takes one step in a shared table, and returns 1; 0: none is needed. accept: enum fw_protocols. */
static int mend_one(struct dp *d, unsigned accept, bool serving, struct mesh_err *err)
{
	const struct fw_table *t;
	/* Each driver forwards first packets to a device of its own. The other one's rule is of an earlier run. */
	for (size_t i = 0; (t = table_at(d->firewall, i / 2)); i++) {
		bool ebpf = i % 2;
		struct fw_wanted w = { d->name, ebpf ? d->wire.firewall_name[0] : d->wire.vxlan_name,
			               ebpf == is_ebpf(d) && (accept & t->protocols), serving, serving };
		struct fw_step step = fw_step_plan(t, &w);
		if (step.kind == FW_DONE)
			continue;
		int rc = t->legacy ? fw_step_apply_legacy(t->protocols == FW_IPV6, &w, err)
		                   : fw_step_apply_nft(d->foreign, t, &step, d->name, err);
		return rc ? rc : 1;
	}
	return 0;
}

static int mend_shared(struct dp *d, unsigned accept, bool serving, struct mesh_err *err)
{
	for (int i = 0; i < STEPS_MAX; i++) {
		int rc = mend_one(d, accept, serving, err);
		if (rc != 1 || (rc = survey(d, err)))
			return rc;
	}
	return -EAGAIN;
}

/* A zone for the links <mark>* would also open a link of the machine that has such a name. */
static bool has_namesake(const struct dp *d)
{
	char name[IF_NAMESIZE];
	for (size_t i = 0; i < d->uplinks.len; i++)
		if (if_indextoname((unsigned)d->uplinks.data[i], name) && starts_with(name, d->name))
			return true;
	return false;
}

/* ---- the ebpf driver's way through them ---------------------------------------------------------- */

/* No task has these. */
static struct ip_addr stand_in(const struct dp *d, bool six)
{
	return six ? (struct ip_addr){ { 0xfd, 0x6d, 0x65, 0x73, 0x68, 0xfe, [15] = 1 } } : d->local.subnet;
}

static int route_stand_in(struct dp *d, const struct kern_link ends[2], bool six)
{
	struct kern_neigh n = { .ifindex = ends[0].ifindex, .ip = stand_in(d, six) };
	struct kern_route r = { .ifindex = n.ifindex,
		                .dst = n.ip,
		                .prefix = six ? 128 : 32,
		                .protocol = WIRE_PROTOCOL,
		                .has_via = true,
		                .via = n.ip };
	memcpy(n.mac, ends[1].mac, 6);
	int rc = kern_neigh_set(d->wire.k, &n);
	return rc ? rc : kern_route_set(d->wire.k, &r);
}

static int find_bridges(struct dp *d)
{
	struct kern_links links = { 0 };
	uint64_t bridges = 0;
	int rc = kern_links(d->wire.k, &links);
	for (size_t i = 0; i < links.len; i++)
		if (streq(links.data[i].kind, "bridge"))
			bridges |= 1ULL << links.data[i].ifindex % 64;
	vec_fini(&links);
	if (!rc)
		ebpf_set_bridges(d->ebpf, bridges);
	return rc;
}

static bool is_up(struct dp *d, int end, int ifindex)
{
	struct kern_link l;
	return kern_link_get(d->wire.k, d->wire.firewall_name[end], &l) == 0 && l.up && l.ifindex == ifindex;
}

static int wire_devices(struct dp *d, unsigned protocols, struct mesh_err *err)
{
	struct dp_firewall *f = d->firewall;
	struct kern_link ends[2];
	if (f->wired && is_up(d, 0, f->ifindex) && is_up(d, 1, f->in_ifindex))
		return 0;
	int rc = wire_pair(&d->wire, d->wire.firewall_name[0], d->wire.firewall_name[1], DEVICE_MTU, ends, err);
	rc = rc ? rc : ebpf_attach(d->ebpf, EBPF_UPLINK, (unsigned)ends[1].ifindex, err);
	if (rc)
		return rc;
	f->ifindex = ends[0].ifindex;
	f->in_ifindex = ends[1].ifindex;
	rc = find_bridges(d);
	for (int six = 0; six < 2 && !rc; six++)
		rc = protocols & protocol_bit(six) ? route_stand_in(d, ends, six) : 0;
	f->wired = !rc;
	return rc ? mesh_fail(err, rc, "route by %s", d->wire.firewall_name[0]) : 0;
}

/* A table goes one look after the programs have stopped using it. */
static int keep_table(struct dp *d, bool six, bool wanted, struct mesh_err *err)
{
	struct dp_firewall *f = d->firewall;
	struct fw_own own = { d->name, d->wire.firewall_name[0], stand_in(d, six), &f->targets };
	bool was_unused = f->unused[six];
	f->unused[six] = !wanted && !(d->ruled & protocol_bit(six));
	if (wanted)
		return f->tables ? 0 : fw_own_apply(d->foreign, &own, err);
	return f->unused[six] && (!was_unused || !f->tables) ? fw_own_remove(d->foreign, d->name, six, err) : 0;
}

static int prepare_ebpf(struct dp *d, unsigned protocols, struct mesh_err *err)
{
	struct dp_firewall *f = d->firewall;
	if (protocols != d->ruled)
		f->wired = f->tables = false;
	int rc = protocols ? wire_devices(d, protocols, err) : 0;
	for (int six = 0; six < 2 && !rc; six++)
		rc = keep_table(d, six, protocols & protocol_bit(six), err);
	f->tables = !rc;
	if (!rc && (protocols & FW_IPV6) && !d->wire.forwards6 && ebpf_has_clients6(d->ebpf) &&
	    (rc = wire_forward6(&d->wire)))
		return mesh_fail(err, rc, "sysctl net.ipv6.conf.all.forwarding");
	return rc;
}

/* ---- following ----------------------------------------------------------------------------------- */

static void set_ruled(struct dp *d, unsigned protocols)
{
	static const char *const names[] = { "none", "IPv4", "IPv6", "IPv4,IPv6" };
	if (is_ebpf(d))
		ebpf_set_firewall(d->ebpf, protocols & FW_IPV4, protocols & FW_IPV6, (unsigned)d->firewall->in_ifindex);
	if (protocols == d->ruled)
		return;
	log_info("the machine's firewall decides about clients of published ports protocols=%s", names[protocols]);
	d->ruled = protocols;
	d->dirty |= !is_ebpf(d) && d->passes > 0;
}

static int keep_private(struct dp *d, unsigned protocols, struct mesh_err *err)
{
	struct dp_firewall *f = d->firewall;
	int rc = 0;
	if (f->private && protocols == d->ruled)
		return 0;

	for (int six = 0; six < 2 && !rc; six++)
		rc = fw_private_keep(d->foreign, d->name, six, protocols & protocol_bit(six), err);
	f->private = !rc;
	return rc;
}

static int follow(struct dp *d, struct mesh_err *err)
{
	int rc = survey(d, err);
	if (rc)
		return rc;
	unsigned protocols = concerned(d);
	zone_keep(&d->firewall->zone, &d->firewall->nft, d->name, protocols && !has_namesake(d));
	int prepared = rc = is_ebpf(d) ? prepare_ebpf(d, protocols, err) : 0;
	if (rc && protocols == (FW_IPV4 | FW_IPV6)) {
		protocols = FW_IPV4; /* a kernel may lack NAT for IPv6 */
		rc = prepare_ebpf(d, protocols, NULL);
	}
	int shown = keep_private(d, protocols, prepared ? NULL : err);
	/* Our rule in FORWARD is there before the first packet needs it, and stays until the next look. */
	rc = rc ? rc : mend_shared(d, protocols | d->ruled, true, err);
	if (!rc)
		set_ruled(d, protocols);
	if (rc)
		return rc;
	return prepared ? prepared : shown;
}

static void open_firewall(struct dp *d)
{
	struct dp_firewall *f = d->firewall = XNEW(struct dp_firewall);
	/* With a listener the kernel writes a message for each of the nft driver's many elements. */
	f->monitor = is_ebpf(d) ? nfnl_monitor_open() : -1;
	struct epoll_event ev = { .events = EPOLLIN, .data.fd = f->monitor };
	if (is_ebpf(d) && (f->monitor < 0 || epoll_ctl(d->epfd, EPOLL_CTL_ADD, f->monitor, &ev) < 0))
		log_warn("no notifications from nftables, its rules are read every second");
}

static void note_problem(struct dp *d, const char *error)
{
	char text[sizeof(d->firewall->problem)] = "";
	if (error)
		snprintf(text, sizeof(text), "the machine's firewall may not hold for published ports: %s", error);
	if (streq(text, d->firewall->problem))
		return;
	if (error)
		log_error("the machine's firewall may not hold for published ports error=%s", error);
	memcpy(d->firewall->problem, text, sizeof(text));
	d->dirty |= d->passes > 0; /* a pass reports it */
}

void dp_firewall_follow(struct dp *d)
{
	struct mesh_err err = { 0 };
	int64_t began = clock_mono_ns();
	if (!d->firewall)
		open_firewall(d);
	struct dp_firewall *f = d->firewall;
	int rc = follow(d, &err);
	bool busy = rc == -EINTR || rc == -EAGAIN;
	int64_t now = clock_mono_ns();
	f->not_before = now + PAUSE_NS + 4 * (now - began); /* a fifth of this thread's time at most */
	f->at = busy ? now : now + EVERY_NS;
	if (!busy)
		note_problem(d, rc ? mesh_err_text(&err, rc) : NULL);
}

const char *dp_firewall_problem(const struct dp *d)
{
	return d->firewall->problem;
}

int64_t dp_firewall_at(const struct dp *d)
{
	const struct dp_firewall *f = d->firewall;
	return f->at > f->not_before ? f->at : f->not_before;
}

bool dp_firewall_hear(struct dp *d, int fd)
{
	if (fd != d->firewall->monitor)
		return false;
	nfnl_monitor_drain(fd);
	d->firewall->at = 0;
	return true;
}

void dp_firewall_rerouted(struct dp *d)
{
	if (!d->firewall || !d->ruled)
		return;
	d->firewall->wired = d->firewall->tables = false; /* the stand-in follows the local subnet */
	d->firewall->at = 0;
}

void dp_firewall_target(struct dp *d, uint16_t port)
{
	struct dp_firewall *f = d->firewall;
	if (port_set_has(&f->targets, port))
		return;
	port_set_add(&f->targets, port);
	f->tables = false;
	if (d->ruled)
		f->at = f->not_before = 0;
}

void dp_firewall_close(struct dp *d)
{
	struct dp_firewall *f = TAKE(d->firewall);
	if (!f)
		return;
	if (f->monitor >= 0)
		close(f->monitor);
	zone_fini(&f->zone);
	fw_tables_fini(&f->nft);
	fw_tables_fini(&f->legacy);
	free(f);
}

int dp_firewall_unwire(struct dp *d, struct mesh_err *err)
{
	struct kern_link l;
	int rc = fw_own_remove(d->foreign, d->name, false, err);
	rc = rc ? rc : fw_own_remove(d->foreign, d->name, true, err);
	if (!rc && kern_link_get(d->wire.k, d->wire.firewall_name[0], &l) == 0 &&
	    (rc = kern_links_del(d->wire.k, &l.ifindex, 1)))
		return mesh_fail(err, rc, "removing %s", l.name);
	return rc;
}

void dp_firewall_remove(struct dp *d)
{
	struct mesh_err err = { 0 };
	int rc = dp_firewall_unwire(d, &err);
	rc = rc ? rc : survey(d, &err);
	rc = rc ? rc : keep_private(d, 0, &err);
	rc = rc ? rc : mend_shared(d, 0, false, &err);
	zone_leave(&d->firewall->zone, &d->firewall->nft, d->name);
	if (rc)
		log_warn("cannot remove our way through the machine's firewall error=%s", mesh_err_text(&err, rc));
}
