/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Follows the machine's firewall, and has the driver lead the first packets of clients through it while it has rules
 * that could concern them, or an uplink has tc programs of others (docs/internals/filtering.md).
 */
#include "dataplane/parts/part.h"

#include <errno.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/nftables/foreign.h"
#include "dataplane/parts/firewall/private.h"
#include "dataplane/parts/firewall/survey.h"
#include "dataplane/parts/firewall/table.h"
#include "dataplane/parts/firewall/zone.h"
#include "dataplane/parts/uplinks/part.h"

#define EVERY_NS NS_PER_SEC /* iptables-legacy sends no notifications */
#define PAUSE_NS (20 * NS_PER_MS)
#define STEPS_MAX 16 /* in one look */
#define DEVICE_MTU 65535

struct firewall_part {
	struct node *node;
	const struct uplinks_part *uplinks;
	struct ip_addr subnet; /* the local one at the last look */
	struct fw_tables nft, legacy;
	uint32_t generation;     /* of nft */
	bool surveyed;           /* nft has been read */
	bool wired, tables;      /* ebpf: our devices and routes, and our tables, need no look */
	bool private;            /* the tables of private.h need no look */
	bool unused[2];          /* by protocol: no packet is on its way through our table */
	int ifindex, in_ifindex; /* of the two devices */
	struct port_set targets;
	struct zone zone, relay_zone;
	int monitor;            /* -1: none */
	int64_t at, not_before; /* the next look */
	char problem[256];      /* "": none */
};

static unsigned protocol_bit(bool six)
{
	return six ? FW_IPV6 : FW_IPV4;
}

/* ---- the rules of others -------------------------------------------------------------------------- */

static int survey(struct firewall_part *self, struct mesh_err *err)
{
	struct node *node = self->node;
	uint32_t now;

	int rc = foreign_generation(node->nfnl, &now);
	if (!rc && (!self->surveyed || now != self->generation)) {
		fw_tables_fini(&self->nft);
		rc = fw_survey_nft(node->nfnl, node->mark, node->driver->routes, &self->nft);
		self->generation = now;
		self->surveyed = !rc;
		self->tables = self->private = false;
	}
	fw_tables_fini(&self->legacy);
	rc = rc ? rc : fw_survey_legacy(node->driver->routes, &self->legacy);
	return rc ? mesh_fail(err, rc, "reading the rules") : 0;
}

/* NULL past the last. */
static const struct fw_table *table_at(const struct firewall_part *f, size_t i)
{
	return i < f->nft.len ? f->nft.data[i] : i - f->nft.len < f->legacy.len ? f->legacy.data[i - f->nft.len] : NULL;
}

static unsigned concerned(const struct firewall_part *self)
{
	const struct fw_table *t;
	unsigned protocols = uplinks_are_shared(self->uplinks) ? FW_IPV4 | FW_IPV6 : 0;
	for (size_t i = 0; (t = table_at(self, i)); i++)
		if (fw_concerns(t, self->node->mark))
			protocols |= t->protocols;
	return access("/proc/sys/net/ipv6", F_OK) == 0 ? protocols : protocols & FW_IPV4;
}

/* Takes one step in a shared table, and returns 1; 0: none is needed. accept: enum fw_protocols. */
static int mend_one(struct firewall_part *self, unsigned accept, bool serving, struct mesh_err *err)
{
	struct node *node = self->node;
	const struct fw_table *t;

	/* Each driver forwards first packets to a device of its own. The other one's rule is of an earlier run. */
	for (size_t i = 0; (t = table_at(self, i / 2)); i++) {
		bool routes = i % 2 == 0;
		struct fw_wanted w = { node->mark, routes ? node->wire.vxlan_name : node->wire.firewall_name[0],
			               routes == node->driver->routes && (accept & t->protocols), serving, serving };
		struct fw_step step = fw_step_plan(t, &w);
		if (step.kind == FW_DONE)
			continue;
		int rc = t->legacy ? fw_step_apply_legacy(t->protocols == FW_IPV6, &w, err)
		                   : fw_step_apply_nft(node->nfnl, t, &step, node->mark, err);
		return rc ? rc : 1;
	}
	return 0;
}

static int mend_shared(struct firewall_part *self, unsigned accept, bool serving, struct mesh_err *err)
{
	for (int i = 0; i < STEPS_MAX; i++) {
		int rc = mend_one(self, accept, serving, err);
		if (rc != 1 || (rc = survey(self, err)))
			return rc;
	}
	return -EAGAIN;
}

/* A zone for the links <mark>* would also open a link of the machine that has such a name. */
static bool has_namesake(const struct node *node)
{
	char name[IF_NAMESIZE];
	for (size_t i = 0; i < node->uplinks.len; i++)
		if (if_indextoname((unsigned)node->uplinks.data[i], name) && starts_with(name, node->mark))
			return true;
	return false;
}

/* ---- the ebpf driver's way through them ----------------------------------------------------------- */

/* No task has these. */
static struct ip_addr stand_in(const struct node *node, bool six)
{
	return six ? (struct ip_addr){ { 0xfd, 0x6d, 0x65, 0x73, 0x68, 0xfe, [15] = 1 } } : node->local.subnet;
}

static int route_stand_in(struct node *node, const struct kern_link ends[2], bool six)
{
	struct kern_neigh n = { .ifindex = ends[0].ifindex, .ip = stand_in(node, six) };
	struct kern_route r = { .ifindex = n.ifindex,
		                .dst = n.ip,
		                .prefix = six ? 128 : 32,
		                .protocol = WIRE_PROTOCOL,
		                .has_via = true,
		                .via = n.ip };

	memcpy(n.mac, ends[1].mac, 6);
	int rc = kern_neigh_set(node->wire.k, &n);
	return rc ? rc : kern_route_set(node->wire.k, &r);
}

static int find_bridges(struct node *node)
{
	struct kern_links links = { 0 };
	uint64_t bridges = 0;

	int rc = kern_links(node->wire.k, &links);
	for (size_t i = 0; i < links.len; i++)
		if (streq(links.data[i].kind, "bridge"))
			bridges |= 1ULL << links.data[i].ifindex % 64;
	vec_fini(&links);
	if (!rc)
		ebpf_set_bridges(node->ebpf, bridges);
	return rc;
}

static bool is_up(struct node *node, int end, int ifindex)
{
	struct kern_link l;
	return kern_link_get(node->wire.k, node->wire.firewall_name[end], &l) == 0 && l.up && l.ifindex == ifindex;
}

static int wire_devices(struct firewall_part *self, unsigned protocols, struct mesh_err *err)
{
	struct node *node = self->node;
	struct kern_link ends[2];
	if (self->wired && is_up(node, 0, self->ifindex) && is_up(node, 1, self->in_ifindex))
		return 0;

	int rc =
		wire_pair(&node->wire, node->wire.firewall_name[0], node->wire.firewall_name[1], DEVICE_MTU, ends, err);
	rc = rc ? rc : ebpf_attach(node->ebpf, EBPF_UPLINK, (unsigned)ends[1].ifindex, err);
	if (rc)
		return rc;

	self->ifindex = ends[0].ifindex;
	self->in_ifindex = ends[1].ifindex;
	rc = find_bridges(node);
	for (int six = 0; six < 2 && !rc; six++)
		rc = protocols & protocol_bit(six) ? route_stand_in(node, ends, six) : 0;
	self->wired = !rc;
	return rc ? mesh_fail(err, rc, "route by %s", node->wire.firewall_name[0]) : 0;
}

/* A table goes one look after the programs have stopped using it. */
static int keep_table(struct firewall_part *self, bool six, bool wanted, struct mesh_err *err)
{
	struct node *node = self->node;
	struct fw_own own = { node->mark, node->wire.firewall_name[0], stand_in(node, six), &self->targets };
	bool was_unused = self->unused[six];
	self->unused[six] = !wanted && !(node->ruled & protocol_bit(six));
	if (wanted)
		return self->tables ? 0 : fw_own_apply(node->nfnl, &own, err);
	return self->unused[six] && (!was_unused || !self->tables) ? fw_own_remove(node->nfnl, node->mark, six, err)
	                                                           : 0;
}

static int prepare_ebpf(struct firewall_part *self, unsigned protocols, struct mesh_err *err)
{
	struct node *node = self->node;
	if (protocols != node->ruled)
		self->wired = self->tables = false;
	int rc = protocols ? wire_devices(self, protocols, err) : 0;
	for (int six = 0; six < 2 && !rc; six++)
		rc = keep_table(self, six, protocols & protocol_bit(six), err);
	self->tables = !rc;
	if (!rc && (protocols & FW_IPV6) && !node->wire.forwards6 && ebpf_has_clients6(node->ebpf) &&
	    (rc = wire_forward6(&node->wire)))
		return mesh_fail(err, rc, "sysctl net.ipv6.conf.all.forwarding");
	return rc;
}

/* ---- following ------------------------------------------------------------------------------------ */

static void set_ruled(struct firewall_part *self, unsigned protocols)
{
	struct node *node = self->node;
	static const char *const names[] = { "none", "IPv4", "IPv6", "IPv4,IPv6" };

	if (!node->driver->routes) {
		ebpf_set_firewall(node->ebpf, protocols & FW_IPV4, protocols & FW_IPV6, (unsigned)self->in_ifindex);
		uplinks_share(self->uplinks);
	}
	if (protocols == node->ruled)
		return;

	log_info("the machine's firewall decides about clients of published ports protocols=%s", names[protocols]);
	node->ruled = protocols;
	node->dirty |= node->driver->routes && node->passes > 0;
}

static void set_foreign_rules(struct node *node, const char *text)
{
	if (!node->driver->routes || strncmp(node->foreign_rules, text, sizeof(node->foreign_rules) - 1) == 0)
		return;
	snprintf(node->foreign_rules, sizeof(node->foreign_rules), "%s", text);
	node->dirty |= node->passes > 0;
}

static void find_foreign_rules(const struct firewall_part *self)
{
	const struct fw_table *t;
	CLEAN_FREE char *text = NULL;
	for (size_t i = 0; !text && (t = table_at(self, i)); i++)
		if (fw_active_chain(t))
			text = xasprintf("it would skip the chain %s in the table %s of %s", fw_active_chain(t),
			                 t->name, t->legacy ? "iptables-legacy" : "nftables");
	set_foreign_rules(self->node, text ?: "");
}

static int keep_private(struct firewall_part *self, unsigned protocols, struct mesh_err *err)
{
	struct node *node = self->node;
	int rc = 0;
	if (self->private && protocols == node->ruled)
		return 0;

	for (int six = 0; six < 2 && !rc; six++)
		rc = fw_private_keep(node->nfnl, node->mark, six, protocols & protocol_bit(six), err);
	self->private = !rc;
	return rc;
}

static int follow(struct firewall_part *self, struct mesh_err *err)
{
	struct node *node = self->node;
	int rc = survey(self, err);
	if (rc && !*node->foreign_rules)
		set_foreign_rules(node, "the machine's firewall rules cannot be read");
	if (rc)
		return rc;

	find_foreign_rules(self);
	unsigned protocols = concerned(self);
	CLEAN_FREE char *links = xasprintf("%s+", node->mark);
	zone_keep(&self->zone, &self->nft, links, protocols && !has_namesake(node));
	zone_keep(&self->relay_zone, &self->nft, node->wire.nat_name, if_nametoindex(node->wire.nat_name));
	int prepared = rc = node->driver->routes ? 0 : prepare_ebpf(self, protocols, err);
	if (rc && protocols == (FW_IPV4 | FW_IPV6)) {
		protocols = FW_IPV4; /* a kernel may lack NAT for IPv6 */
		rc = prepare_ebpf(self, protocols, NULL);
	}
	int shown = keep_private(self, protocols, prepared ? NULL : err);
	/* Our rule in FORWARD is there before the first packet needs it, and stays until the next look. */
	rc = rc ? rc : mend_shared(self, protocols | node->ruled, true, err);
	if (!rc)
		set_ruled(self, protocols);
	if (rc)
		return rc;
	return prepared ? prepared : shown;
}

static void note_problem(struct firewall_part *self, const char *error)
{
	char text[sizeof(self->problem)] = "";
	if (error)
		snprintf(text, sizeof(text), "the machine's firewall may not hold for published ports: %s", error);
	if (streq(text, self->problem))
		return;

	if (error)
		log_error("the machine's firewall may not hold for published ports error=%s", error);
	memcpy(self->problem, text, sizeof(text));
	self->node->dirty |= self->node->passes > 0; /* a pass reports it */
}

static void look(struct firewall_part *self)
{
	struct mesh_err err = { 0 };
	int64_t began = clock_mono_ns();

	int rc = follow(self, &err);
	bool busy = rc == -EINTR || rc == -EAGAIN;
	int64_t now = clock_mono_ns();
	self->not_before = now + PAUSE_NS + 4 * (now - began); /* a fifth of this thread's time at most */
	self->at = busy ? now : now + EVERY_NS;
	if (!busy)
		note_problem(self, rc ? mesh_err_text(&err, rc) : NULL);
}

static void rewire(struct firewall_part *self)
{
	if (self->node->driver->routes || !self->node->ruled)
		return;
	self->wired = self->tables = false; /* the stand-in follows the local subnet */
	self->at = 0;
}

/* A task is published at the node with this port. */
static void add_target(struct firewall_part *self, uint16_t port)
{
	if (port_set_has(&self->targets, port))
		return;
	port_set_add(&self->targets, port);
	self->tables = false;
	if (self->node->ruled)
		self->at = self->not_before = 0;
}

/* Removes the ebpf driver's tables and devices for the firewall. */
static int unwire(struct node *node, struct mesh_err *err)
{
	struct kern_link l;
	int rc = fw_own_remove(node->nfnl, node->mark, false, err);
	rc = rc ? rc : fw_own_remove(node->nfnl, node->mark, true, err);
	if (!rc && kern_link_get(node->wire.k, node->wire.firewall_name[0], &l) == 0 &&
	    (rc = kern_links_del(node->wire.k, &l.ifindex, 1)))
		return mesh_fail(err, rc, "removing %s", l.name);
	return rc;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *err)
{
	struct firewall_part *self = arg;
	struct node *node = self->node;

	self->uplinks = others->uplinks;
	self->monitor = nfnl_monitor_open();
	if (self->monitor < 0 || node_watch_fd(node, self->monitor))
		log_warn("no notifications from nftables, its rules are read every second");
	return node->driver->routes ? unwire(node, err) : 0;
}

/* For a listener, the kernel would write a message for each of the nft driver's many elements. */
static void before_plan(void *arg, struct pass *)
{
	struct firewall_part *self = arg;
	if (self->node->driver->commit)
		nfnl_monitor_pause(self->monitor, true);
}

static void on_observe(void *arg, struct dump *)
{
	rewire(arg);
}

static void on_apply(void *arg, struct pass *pass)
{
	struct firewall_part *self = arg;
	VEC_EACH(&pass->ops, const struct plan_op, op)
		if (!self->node->driver->routes && !op->del && op->item->kind == ITEM_PORT && op->item->port.host_mode)
			add_target(self, op->item->port.target);
	if (*self->problem)
		strs_add(&pass->problems, self->problem);
	if (self->node->fast)
		nfnl_monitor_pause(self->monitor, false);
}

static int64_t on_due(void *arg)
{
	struct firewall_part *self = arg;
	return MAX(MAX(self->at, self->not_before), 1);
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct firewall_part *self = arg;
	struct node *node = self->node;

	if (turn_has(turn, self->monitor)) {
		nfnl_monitor_drain(self->monitor);
		self->at = 0;
	}
	if (memcmp(&self->subnet, &node->local.subnet, sizeof(self->subnet)) != 0)
		rewire(self);
	self->subnet = node->local.subnet;

	if (turn->now >= on_due(self))
		look(self);
}

static void on_remove(void *arg)
{
	struct firewall_part *self = arg;
	struct node *node = self->node;
	struct mesh_err err = { 0 };

	int rc = unwire(node, &err);
	rc = rc ? rc : survey(self, &err);
	rc = rc ? rc : keep_private(self, 0, &err);
	rc = rc ? rc : mend_shared(self, 0, false, &err);
	CLEAN_FREE char *links = xasprintf("%s+", node->mark);
	zone_leave(&self->zone, &self->nft, links);
	zone_leave(&self->relay_zone, &self->nft, node->wire.nat_name);
	if (rc)
		log_warn("cannot remove our way through the machine's firewall error=%s", mesh_err_text(&err, rc));
}

static void on_close(void *arg)
{
	struct firewall_part *self = arg;
	if (self->monitor >= 0)
		close(self->monitor);
	zone_fini(&self->zone);
	zone_fini(&self->relay_zone);
	fw_tables_fini(&self->nft);
	fw_tables_fini(&self->legacy);
}

const struct part firewall_part = {
	.size = sizeof(struct firewall_part),
	.open = on_open,
	.observe = on_observe,
	.apply[BEFORE_PLAN] = before_plan,
	.apply[AFTER_REPORTS] = on_apply,
	.due = on_due,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
