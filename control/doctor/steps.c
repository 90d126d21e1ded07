/* SPDX-License-Identifier: GPL-2.0-or-later */
/* At which step a connection of "meshctl doctor" ends. Connections that end at the same step make one finding. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/doctor/connections.h"

#define FINDINGS_MAX 64
#define ADDRESSES_SHOWN 8

struct inquiry {
	const struct doctor_plan *plan;
	const struct doctor_node *nodes;
	size_t n;
	uint32_t tunnel_port;
};
struct step {
	const struct doctor_attempt *first;
	size_t more; /* connections that end there, too */
	struct buf text;
	const char *mend;
};
struct steps VEC(struct step);

static const struct doctor_node *node_of(const struct inquiry *q, const char *id)
{
	static const struct doctor_node gone = { .hostname = "a node that has left" };
	for (size_t i = 0; i < q->n; i++)
		if (streq(q->nodes[i].id.s, id))
			return &q->nodes[i];
	return &gone;
}

bool doctor_has_failed(const struct doctor_attempt *a)
{
	/* The program may have closed that port since, or have it on another network. */
	if (a->kind == DOCTOR_INNER)
		return a->end == DOCTOR_SILENT;
	return a->end != DOCTOR_UNTRIED && a->end != DOCTOR_OPENED;
}

static bool is_inside(const struct doctor_attempt *a)
{
	return a->kind == DOCTOR_PROGRAM || a->kind == DOCTOR_INNER;
}

/* Finds an attempt of that kind at a's port that has failed, or succeeded. node and address: NULL for any. */
static const struct doctor_attempt *sibling(const struct inquiry *q, const struct doctor_attempt *a, int kind,
                                            bool failed, const node_id *node, const struct ip_addr *address)
{
	VEC_EACH(&q->plan->attempts, const struct doctor_attempt, b)
		if (b->kind == kind && b->port == a->port &&
		    (failed ? doctor_has_failed(b) : b->end == DOCTOR_OPENED) && (!node || ID_EQ(b->to, *node)) &&
		    (!address || !memcmp(address, &b->order.address, sizeof(*address))))
			return b;
	return NULL;
}

static bool lacks_listener(const struct inquiry *q, const struct doctor_attempt *a)
{
	for (size_t i = 0; i < a->listeners; i++)
		if (q->plan->attempts.data[a->listener + i].end != DOCTOR_OPENED)
			return true;
	return false;
}

/* Does a task of a's node fail to reach another one by its own address? */
static bool tasks_fail_there(const struct inquiry *q, const struct doctor_attempt *a)
{
	VEC_EACH(&q->plan->attempts, const struct doctor_attempt, b)
		if (b->kind == DOCTOR_TASKS && ID_EQ(b->from, a->from) && doctor_has_failed(b) && !lacks_listener(q, b))
			return true;
	return false;
}

/* Does a's failure say nothing that another one does not say? */
static bool is_explained(const struct inquiry *q, const struct doctor_attempt *a)
{
	if (a->kind == DOCTOR_TASKS || a->kind == DOCTOR_VIP)
		return lacks_listener(q, a) || (a->kind == DOCTOR_VIP && tasks_fail_there(q, a));
	if (a->kind == DOCTOR_LISTENER || a->kind == DOCTOR_NAME || a->kind == DOCTOR_EGRESS || is_inside(a))
		return false;
	if (!ip_addr_is_v4(&a->order.address) && sibling(q, a, DOCTOR_LISTENER, true, NULL, NULL))
		return true;
	return sibling(q, a, DOCTOR_PROGRAM, true, NULL, NULL) ||
	       (a->kind == DOCTOR_OTHER && sibling(q, a, DOCTOR_OWN, true, &a->to, &a->order.address));
}

/* ---- steps, the surest first --------------------------------------------------------------------- */

static bool in_program(const struct doctor_attempt *a, struct step *s)
{
	if (!is_inside(a))
		return false;
	if (a->closed) {
		buf_puts(&s->text, "in the task itself, whose program has closed that port");
		s->mend = "see the task's log";
		return true;
	}

	buf_puts(&s->text, "in the task itself, which does not accept it at its own address");
	s->mend =
		a->end == DOCTOR_REFUSED
			? "let the program listen on all addresses, not on 127.0.0.1 alone; or do not publish the port"
			: "see whether the program hangs, so that its queue of connections is full, or has a firewall "
			  "of its own";
	return true;
}

static bool without_address(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	if (a->kind != DOCTOR_LISTENER)
		return false;
	buf_printf(&s->text, "in a task on %s that lacks its address", node_of(q, a->to.s)->hostname);
	s->mend = ip_addr_is_v4(&a->order.address)
	                  ? "see whether the task's program has removed it"
	                  : "IPv6 in a task needs a kernel without ipv6.disable=1, and an MTU of 1280 or more in the "
	                    "task. Or publish by IPv4 alone: meshctl network update --ipv6=false ingress";
	return true;
}

static bool is_standalone(const struct inquiry *q, const struct doctor_attempt *a)
{
	return (a->kind == DOCTOR_OWN || a->kind == DOCTOR_OTHER) && q->plan->ports.data[a->port].standalone;
}

static bool in_container(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	if (!is_standalone(q, a) || a->end != DOCTOR_REFUSED || sibling(q, a, DOCTOR_OWN, false, NULL, NULL))
		return false;
	buf_printf(&s->text, "on %s, which refuses the port at all its addresses", node_of(q, a->to.s)->hostname);
	s->mend = "see that the container runs, and that its program listens at the target port, on all addresses";
	return true;
}

static bool in_data_plane(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	for (size_t i = 0; a->local && *a->local && i < q->plan->drops.len; i++) {
		const struct doctor_dropped *d = &q->plan->drops.data[i];
		bool answer = streq(d->to, a->local);
		if (!answer && !streq(d->from, a->local))
			continue;
		buf_printf(&s->text, "in the data plane of %s, which drops %s: %s", node_of(q, d->node.s)->hostname,
		           answer ? "the answer" : "it", d->why);
		s->mend = "'meshctl drops -f' shows such packets, and docs/reference/drops.md says what to do about "
			  "each reason";
		return true;
	}
	return false;
}

static bool in_firewall(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	const struct doctor_node *to = node_of(q, a->to.s);
	char what[32];
	snprintf(what, sizeof(what), "client %u", a->order.number);
	for (size_t i = 0; a->kind == DOCTOR_OTHER && i < to->report.rules.n; i++) {
		const struct doctor_rule *r = &to->report.rules.v[i];
		/* A rule that drops sends no refusal. */
		if (!streq(r->what, what) || (a->end != DOCTOR_SILENT && !strcasestr(r->text, "reject")))
			continue;
		buf_printf(&s->text, "in the firewall of %s, %s: %s", to->hostname, r->where, r->text);
		s->mend = "nothing, if that client is meant to be kept out; else change the rule";
		return true;
	}
	return false;
}

static bool in_front_door(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	const char *host = node_of(q, a->to.s)->hostname;
	if (a->kind == DOCTOR_NAME) {
		buf_printf(&s->text, "in the proxy of %s%s", host,
		           a->end == DOCTOR_REFUSED ? ", which lacks the route" : "");
		s->mend = "see the log of meshd there; a restart of meshd gives the proxy its routes again";
		return true;
	}
	if ((a->kind != DOCTOR_OWN && a->kind != DOCTOR_OTHER) || !q->plan->ports.data[a->port].door)
		return false;
	buf_printf(&s->text, "before the proxy of %s", host);
	s->mend = "if clients come this way: let the port pass in the machine's firewall, security groups and routers";
	return true;
}

static bool in_large_packets(const struct doctor_attempt *a, struct step *s)
{
	if (a->end != DOCTOR_STALLED)
		return false;
	if (a->kind == DOCTOR_OWN || a->kind == DOCTOR_OTHER) {
		buf_puts(&s->text, "after its handshake: the next packet gets no answer");
		s->mend = "a firewall on its way sees one direction only, and drops what it takes for invalid, or for "
			  "new without a SYN: see the rules of that node and of the task's";
		return true;
	}

	buf_puts(&s->text, "at its first large packet, after the small ones of the handshake have passed");
	s->mend = "a link between the two nodes carries less than their routes say: lower the MTU of their links or "
		  "routes, and networks follow";
	return true;
}

/* What d's probes found of its tunnel to the other node: "ok", "no answer", or something else if none were sent. */
static const char *tunnel_of(const struct doctor_node *d, const struct doctor_node *to)
{
	const struct doctor_peer *p = doctor_peer_of(d, &to->id);
	return p && p->tunnel ? p->tunnel : "";
}

static void name_tunnel(const struct inquiry *q, const struct doctor_node *d, const struct doctor_node *to,
                        struct step *s)
{
	char what[32];
	const struct doctor_node *first = d < to ? d : to, *second = d < to ? to : d;
	buf_printf(&s->text, "in the tunnel between %s and %s", first->hostname, second->hostname);
	const struct doctor_node *old = doctor_old_end(d, to);
	if (old) {
		buf_printf(&s->text, ", which is encrypted: " DOCTOR_OLD_END_TEXT, old->hostname);
		s->mend = DOCTOR_OLD_END_MEND;
		return;
	}
	if (doctor_is_encrypted(d, to) && !doctor_lacks_path(d, to)) {
		snprintf(what, sizeof(what), "UDP port %u", q->tunnel_port + DOCTOR_WIREGUARD_PORT);
		buf_printf(&s->text, ", which is encrypted and needs %s", what);
		s->mend = "let that port pass between the two, both ways";
		doctor_blame(&s->text, first, second, what);
		return;
	}
	if (streq(tunnel_of(d, to), DOCTOR_WAY_SILENT)) {
		s->mend = "see the finding 'tunnel' of the two";
		return;
	}
	s->mend = "let the tunnel's UDP port (4789 unless chosen otherwise) pass between the two, both ways";
	snprintf(what, sizeof(what), "UDP port %u", q->tunnel_port);
	doctor_blame(&s->text, first, second, what);
}

static bool between_tasks(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	const struct doctor_node *from = node_of(q, a->from.s), *to = node_of(q, a->to.s);
	if (a->kind != DOCTOR_TASKS && a->kind != DOCTOR_BACKEND)
		return false;
	const struct doctor_peer *p = doctor_peer_of(from, &to->id);
	if (p && streq(p->encryption, DOCTOR_WAY_SILENT) && !doctor_old_end(from, to)) {
		buf_printf(&s->text, "between %s and %s, which have not agreed on a key", from->hostname, to->hostname);
		s->mend = "see the finding 'encrypt' of the two";
	} else if (from != to && a->end == DOCTOR_SILENT && !streq(tunnel_of(from, to), DOCTOR_WAY_OK)) {
		name_tunnel(q, from, to, s);
	} else {
		buf_printf(&s->text, "on %s%s%s", from->hostname, from == to ? "" : " or ",
		           from == to ? "" : to->hostname);
		buf_puts(&s->text, from != to && a->end == DOCTOR_SILENT ? ", whose tunnel works" : "");
		s->mend = "'meshctl trace' shows the way of packets between the two tasks; see the log of meshd there";
	}
	return true;
}

static bool before_the_holder(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	const struct doctor_node *from = node_of(q, a->from.s), *to = node_of(q, a->to.s);
	if (a->kind != DOCTOR_EGRESS)
		return false;
	if (streq(tunnel_of(from, to), DOCTOR_WAY_SILENT)) {
		name_tunnel(q, from, to, s);
		return true;
	}

	buf_printf(&s->text, "on %s, or on %s, which holds the address", from->hostname, to->hostname);
	s->mend = "see what the firewalls of the two do with packets that go into the tunnel, or come out of it";
	return true;
}

static bool at_the_vip(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	if (a->kind != DOCTOR_VIP)
		return false;
	buf_printf(&s->text, "at the virtual IP on %s, whose tasks reach others by their own addresses",
	           node_of(q, a->from.s)->hostname);
	s->mend = "'meshctl trace --to SERVICE' shows which task is chosen; see the log of meshd there";
	return true;
}

enum tunnel { TUNNEL_UNKNOWN, TUNNEL_WORKS, TUNNEL_CUT };

/* By the probes of the two nodes, or else by the connections between their tasks. */
static enum tunnel tunnel_state(const struct inquiry *q, const struct doctor_node *d, const struct doctor_node *to)
{
	enum tunnel state = TUNNEL_UNKNOWN;
	if (streq(tunnel_of(d, to), DOCTOR_WAY_OK) || streq(tunnel_of(d, to), DOCTOR_WAY_SILENT))
		return streq(tunnel_of(d, to), DOCTOR_WAY_OK) ? TUNNEL_WORKS : TUNNEL_CUT;
	VEC_EACH(&q->plan->attempts, const struct doctor_attempt, b) {
		if (b->kind != DOCTOR_TASKS || !ID_EQ(b->from, d->id) || !ID_EQ(b->to, to->id))
			continue;
		if (b->end == DOCTOR_OPENED || b->end == DOCTOR_STALLED)
			return TUNNEL_WORKS;
		state = b->end == DOCTOR_SILENT ? TUNNEL_CUT : state;
	}
	return state;
}

static bool before_the_tasks_node(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	const struct str_list *homes = &q->plan->ports.data[a->port].nodes;
	const struct doctor_node *d = node_of(q, a->to.s), *home = NULL;
	for (size_t i = 0; a->end == DOCTOR_SILENT && i < homes->n; i++) {
		home = node_of(q, homes->v[i]);
		if (home != d && tunnel_state(q, d, home) == TUNNEL_CUT) {
			name_tunnel(q, d, home, s);
			return true;
		}
	}
	/* The only node with a task takes the port, and this one takes it at no address. */
	if (!home || home == d || homes->n != 1 || !sibling(q, a, DOCTOR_OWN, false, &home->id, NULL) ||
	    sibling(q, a, DOCTOR_OWN, false, &a->to, NULL))
		return false;
	buf_printf(&s->text, "between %s and the task's node %s, where the port works%s", d->hostname, home->hostname,
	           tunnel_state(q, d, home) == TUNNEL_WORKS ? "; their tunnel works, too" : "");
	s->mend = "see what the two do with forwarded packets from the tunnel: 'meshctl drops', their firewalls, "
		  "net.ipv4.conf.all.rp_filter";
	return true;
}

static void on_the_way(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	const char *from = node_of(q, a->from.s)->hostname, *to = node_of(q, a->to.s)->hostname;
	bool works_there = sibling(q, a, DOCTOR_OWN, false, &a->to, NULL);
	if (a->kind == DOCTOR_OTHER) {
		buf_printf(&s->text, "between %s and the data plane of %s%s", from, to,
		           works_there ? ", which serves the port to its own programs" : "");
		s->mend = "if clients come this way: let the port pass in security groups, routers and firewalls, look "
			  "at 'meshctl ban ls', and see that the answers find back";
		return;
	}
	buf_printf(&s->text,
	           works_there ? "on %s, which serves the port at other addresses only"
	                       : "on %s, or on the way from there to the task",
	           to);
	s->mend = "see the node's other findings and the log of meshd there; 'meshctl trace --to NODE:PORT' shows the "
		  "way of packets";
}

static void find_step(const struct inquiry *q, const struct doctor_attempt *a, struct step *s)
{
	if (!in_program(a, s) && !without_address(q, a, s) && !in_data_plane(q, a, s) && !in_container(q, a, s) &&
	    !in_firewall(q, a, s) && !in_front_door(q, a, s) && !in_large_packets(a, s) && !between_tasks(q, a, s) &&
	    !before_the_holder(q, a, s) && !at_the_vip(q, a, s) && !before_the_tasks_node(q, a, s))
		on_the_way(q, a, s);
}

/* ---- findings ------------------------------------------------------------------------------------ */

static void add_step(const struct inquiry *q, const struct doctor_attempt *a, struct steps *all)
{
	struct step s = { .first = a };
	find_step(q, a, &s);
	for (size_t i = 0; i < all->len; i++) {
		struct step *known = &all->data[i];
		if (known->first->kind == a->kind && is_standalone(q, known->first) == is_standalone(q, a) &&
		    (!is_inside(a) || known->first->check == a->check) &&
		    streq(buf_str(&known->text), buf_str(&s.text))) {
			known->more++;
			buf_fini(&s.text);
			return;
		}
	}
	vec_push(all, s);
}

/* Takes text. */
static void add_finding(struct findings *out, int severity, const char *node, const char *peer, const char *mend,
                        char *text)
{
	finding_add(out, severity, FOUND_CONNECT, node, mend, "%s", text)->peer = xstrdup(peer);
	free(text);
}

static void remove_ok(struct findings *all, const char *node)
{
	size_t n = 0;
	for (size_t i = 0; i < all->n; i++) {
		struct finding *f = &all->v[i];
		if (f->severity == FINDING_OK && streq(f->name, node))
			sch_clear(&why_finding_schema, f);
		else
			all->v[n++] = *f;
	}
	all->n = n;
}

static void report_step(const struct inquiry *q, struct step *s, struct findings *out)
{
	static const char *const how[DOCTOR_END_MAX] = { [DOCTOR_REFUSED] = "is refused",
		                                         [DOCTOR_SILENT] = "gets no answer",
		                                         [DOCTOR_STALLED] = "stalls",
		                                         [DOCTOR_FAILED] = "fails: " };
	const struct doctor_attempt *a = s->first;
	const char *from = node_of(q, a->from.s)->hostname, *to = node_of(q, a->to.s)->hostname;
	struct buf b = { 0 };
	buf_printf(&b, "a connection to %s %s%.100s. It ends %s", a->what, how[a->end],
	           a->end == DOCTOR_FAILED ? a->error : "", buf_str(&s->text));
	if (s->more)
		buf_printf(&b, ". %zu more end%s there", s->more, s->more == 1 ? "s" : "");
	remove_ok(out, from);
	remove_ok(out, to);
	/* A program may listen later, and a firewall may keep nodes out on purpose. */
	add_finding(out,
	            is_inside(a) || a->kind == DOCTOR_LISTENER || a->kind == DOCTOR_OTHER || is_standalone(q, a)
	                    ? FINDING_WARNING
	                    : FINDING_ERROR,
	            from, ID_EQ(a->from, a->to) ? "" : to, s->mend, buf_take_str(&b));
}

static void put_names(struct buf *b, const char *why, const struct str_list *names)
{
	for (size_t i = 0; i < names->n; i++)
		buf_printf(b, "%s%s", i ? ", " : why, names->v[i]);
}

/* A node's own connection does not come in by a link, so these addresses are checked less. */
static void put_own_only(const struct inquiry *q, struct buf *b)
{
	CLEAN_STRS struct str_list names = { 0 };
	char text[IP_ADDR_TEXT_MAX];
	for (size_t i = 0; i < q->plan->attempts.len && names.n < ADDRESSES_SHOWN; i++) {
		const struct doctor_attempt *a = &q->plan->attempts.data[i];
		/* The plan puts another node's connection right behind the node's own. */
		bool other = i + 1 < q->plan->attempts.len && a[1].kind == DOCTOR_OTHER &&
		             !memcmp(&a->order.address, &a[1].order.address, sizeof(struct ip_addr));
		if (a->kind == DOCTOR_OWN && !other && !strs_has(&names, ip_addr_format(&a->order.address, text)))
			strs_add(&names, text);
	}
	put_names(b, "; tried only from their own node: ", &names);
	buf_puts(b, names.n == ADDRESSES_SHOWN ? ", ..." : "");
}

static void report_counts(const struct inquiry *q, bool well, struct findings *out)
{
	size_t ports = 0, tasks = 0, names = 0, egress = 0, untried = 0;
	CLEAN_BUF struct buf b = { 0 };
	VEC_EACH(&q->plan->attempts, const struct doctor_attempt, a) {
		bool port = a->kind == DOCTOR_OWN || a->kind == DOCTOR_OTHER,
		     task = a->kind == DOCTOR_TASKS || a->kind == DOCTOR_VIP;
		bool name = a->kind == DOCTOR_NAME || a->kind == DOCTOR_BACKEND ||
		            (port && q->plan->ports.data[a->port].door);
		names += name && a->end == DOCTOR_OPENED;
		ports += port && !name && a->end == DOCTOR_OPENED;
		tasks += task && a->end == DOCTOR_OPENED;
		egress += a->kind == DOCTOR_EGRESS && a->end == DOCTOR_OPENED;
		untried += (port || task || name) &&
		           (a->end == DOCTOR_UNTRIED || (a->end != DOCTOR_OPENED && lacks_listener(q, a)));
	}
	if (untried)
		buf_printf(&b, "; %zu were not tried: a node did not answer, or a task has ended", untried);
	if (q->plan->partial)
		buf_puts(&b, "; these are a part of all, and the next run takes another");
	put_names(&b, "; not tried, because they may sleep: ", &q->plan->sleepers);
	put_names(&b, "; not tried, because they admit only some clients: ", &q->plan->guarded);
	int severity = well && !b.len ? FINDING_OK : FINDING_INFO;
	put_own_only(q, &b);
	if (q->plan->ipv4_only)
		buf_puts(&b, "; ports are not published at the nodes' IPv6 addresses: meshctl network update --ipv6 "
		             "ingress");
	CLEAN_FREE char *named = xasprintf(", %zu for names", names);
	CLEAN_FREE char *echoed = xasprintf(", %zu through egress addresses", egress);
	if (ports || tasks || names || egress || b.len)
		add_finding(
			out, severity, q->nodes[0].hostname, "", "",
			xasprintf("connections that were opened: %zu to published TCP ports, %zu between tasks%s%s%s",
		                  ports, tasks, names ? named : "", egress ? echoed : "", buf_str(&b)));
}

/* Returns whether there was none. */
static bool report_steps(const struct inquiry *q, const char *service, struct findings *out)
{
	CLEAN_VEC struct steps all = { 0 };
	VEC_EACH(&q->plan->attempts, const struct doctor_attempt, a)
		if (all.len < FINDINGS_MAX && doctor_has_failed(a) &&
		    (!service || strs_has(&q->plan->checks.data[a->check].services, service)) && !is_explained(q, a))
			add_step(q, a, &all);
	for (size_t i = 0; i < all.len; i++) {
		report_step(q, &all.data[i], out);
		buf_fini(&all.data[i].text);
	}
	return !all.len;
}

void doctor_plan_steps(const struct doctor_plan *p, const char *service, const struct doctor_node *nodes, size_t n,
                       uint32_t port, struct findings *out)
{
	report_steps(&(struct inquiry){ p, nodes, n, port }, service, out);
}

void doctor_plan_find(const struct doctor_plan *p, const struct doctor_node *nodes, size_t n, uint32_t port,
                      struct findings *out)
{
	const struct inquiry q = { p, nodes, n, port };
	bool well = report_steps(&q, NULL, out);
	if (n)
		report_counts(&q, well, out);
}
