/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/doctor/findings.h"
#include "control/model/wire/too_old.h"

#define CLOCK_WARN_NS (500 * NS_PER_MS)
#define CLOCK_BAD_NS (5 * NS_PER_SEC)

#define T doctor_peer
static SCHEMA(SF(1, ID, "NodeID", node, SCH_ALWAYS),
              SF(2, STR, "Control", control, SCH_ALWAYS),
              SF(3, STR, "Tunnel", tunnel, SCH_ALWAYS),
              SF(4, U32, "SizeMax", size_max, SCH_ALWAYS),
              SF(5, U32, "SizeTried", size_tried, SCH_ALWAYS),
              SF(6, U64, "RTTNanoseconds", rtt_ns, SCH_ALWAYS),
              SF(7, STR, "Images", images, SCH_ALWAYS),
              SF(8, STR, "Encryption", encryption, SCH_ALWAYS));
#undef T
#define T doctor_rule
static SCHEMA(SF(1, STR, "What", what, SCH_ALWAYS),
              SF(2, STR, "Where", where, SCH_ALWAYS),
              SF(3, STR, "Text", text, SCH_ALWAYS),
              SF(5, STRS, "Peers", peers, 0));
#undef T
#define T doctor_report
SCHEMA(SF(1, TIME, "Time", time, SCH_ALWAYS),
       SF(2, STR, "Version", version, SCH_ALWAYS),
       SF(3, STR, "Kernel", kernel, SCH_ALWAYS),
       SF(4, STR, "Driver", driver, SCH_ALWAYS),
       SF(5, STR, "Cgroup", cgroup, SCH_ALWAYS),
       SF(6, STR, "Device", device, SCH_ALWAYS),
       SF(7, U32, "MTU", mtu, SCH_ALWAYS),
       SF(8, STRS, "Leftovers", leftovers, SCH_ALWAYS),
       SF_LIST(9, "Peers", peers, doctor_peer, SCH_ALWAYS),
       SF_LIST(10, "Rules", rules, doctor_rule, SCH_ALWAYS),
       SF(11, STR, "Listen", listen, 0),
       SF_SUB(12, LIST_OF, "Problems", problems, finding, &node_finding_schema, SCH_ALWAYS),
       SF(13, STRS, "Strangers", strangers, 0),
       SF(14, U32, "DriverCause", driver_cause, 0),
       SF(15, STR, "WolfSSL", wolfssl, 0));
#undef T

#define ADD_FOR_TWO(sv, severity, check, d, to, ...)                                                                   \
	str_set(&finding_add((sv)->out, severity, check, (d)->hostname, __VA_ARGS__)->peer, (to)->hostname)

#define NAMES_SHOWN 5

struct survey {
	const struct doctor_node *v;
	size_t n;
	uint32_t port;
	struct findings *out;
};

/* ---- one node ------------------------------------------------------------------------------------ */

static void clock_of(struct survey *sv, const struct doctor_node *d)
{
	int64_t off = d->offset_ns < 0 ? -d->offset_ns : d->offset_ns;
	const char *way = d->offset_ns < 0 ? "behind" : "ahead of";
	/* The measured offset may be wrong by error_ns: report only what is beyond that. */
	if (off - d->error_ns <= CLOCK_WARN_NS)
		return;
	finding_add(
		sv->out, off - d->error_ns > CLOCK_BAD_NS ? FINDING_ERROR : FINDING_WARNING, FOUND_CLOCK, d->hostname,
		"let chrony, systemd-timesyncd or ntpd set the clock: certificates and the order of logs depend on it",
		"its clock is %.1f s %s the manager's", (double)off / 1e9, way);
}

static const char *mend_of_nft(enum cause cause)
{
	switch (cause) {
	case CAUSE_NFT_CONFIGURED:
		return "if it is not meant to: meshd --data-plane auto";
	case CAUSE_BPF_REFUSED:
		return "the kernel refuses the programs: see that no security module or lockdown forbids bpf() to "
		       "meshd, else try another kernel; meshd tries again when it is restarted";
	case CAUSE_BPF_RIGHTS:
		return "start meshd as root, or with these capabilities";
	default:
		return "a kernel that has it (Debian 12's 6.1 does)";
	}
}

/*
 * The kernel sends traffic for these addresses into the cluster's network, so machines that really have them cannot be
 * reached.
 */
static void subnets_of(struct survey *sv, const struct doctor_node *d)
{
	LIST_EACH(&d->overlaps, const struct doctor_overlap, o) {
		char mend[400];
		if (o->ingress)
			snprintf(mend, sizeof(mend),
			         "give the ingress network another range: remove the services that publish ports, then "
			         "docker network rm %s; docker network create -d overlay --ingress %s (it chooses a "
			         "free range), and deploy them again",
			         o->network, o->network);
		else
			snprintf(mend, sizeof(mend),
			         "remove the network and create it again, without --subnet or with one that no machine "
			         "has");
		finding_add(sv->out, FINDING_ERROR, FOUND_SUBNET, d->hostname, mend,
		            "its own %s overlaps %s of network '%s': %s", o->range, o->subnet, o->network,
		            o->ingress ? "published ports do not answer there"
		                       : "tasks and machines there do not reach each other");
	}
}

static bool is_reached(const struct survey *sv, const node_id *id)
{
	for (size_t i = 0; i < sv->n; i++)
		for (size_t k = 0; k < sv->v[i].report.peers.n; k++) {
			const struct doctor_peer *p = &sv->v[i].report.peers.v[k];
			if (ID_EQ(p->node, *id) && p->control && streq(p->control, DOCTOR_WAY_OK))
				return true;
		}
	return false;
}

/* Nodes connect to the port that a manager announces. Nodes that are connected already may have used another one. */
static void announced_port(struct survey *sv, const struct doctor_node *d)
{
	const char *listens = d->report.listen ? strrchr(d->report.listen, ':') : NULL;
	const char *announces = d->announced ? strrchr(d->announced, ':') : NULL;
	char mend[400];
	if (!listens || !announces || streq(listens, announces))
		return;
	snprintf(mend, sizeof(mend),
	         "forward port %s there to %s, or let the node leave and join again. If it is the only manager: "
	         "meshctl swarm init --force-new-cluster --listen-addr %s --advertise-addr %.*s%s",
	         announces + 1, listens + 1, d->report.listen, (int)(announces - d->announced), d->announced, listens);
	finding_add(
		sv->out, is_reached(sv, &d->id) ? FINDING_WARNING : FINDING_ERROR, FOUND_CONTROL, d->hostname, mend,
		"it announces %s to the others, but listens on port %s: they reach it only where something forwards",
		d->announced, listens + 1);
}

/* All nodes wait for the same one, so one of them is reported. */
static const struct doctor_node *first_waiting(const struct survey *sv)
{
	size_t i = 0;
	while (i < sv->n && !sv->v[i].keys_wait)
		i++;
	return i < sv->n ? &sv->v[i] : NULL;
}

static void renewal(struct survey *sv, const struct doctor_node *d)
{
	char mend[240];
	snprintf(mend, sizeof(mend),
	         "let all nodes run the same release, start daemons that are stopped, remove nodes that are gone, and "
	         "open "
	         "UDP port %u between all nodes",
	         sv->port + DOCTOR_RENEWAL_PORT);
	finding_add(sv->out, FINDING_WARNING, FOUND_ENCRYPT, d->hostname, mend,
	            "the keys for encryption are old, and new ones wait for a node");
}

static void itself(struct survey *sv, const struct doctor_node *d)
{
	const struct doctor_report *r = &d->report;
	if (!sv->v[0].error && !streq(r->version, sv->v[0].report.version) && sv->v[0].report.version)
		finding_add(sv->out, FINDING_WARNING, FOUND_VERSION, d->hostname,
		            "upgrade the older one; versions mix while you do", "meshd %s, the manager runs %s",
		            r->version, sv->v[0].report.version);
	clock_of(sv, d);

	enum cause fallback = r->driver_cause;
	if (fallback == CAUSE_BPF_VERIFIER)
		finding_add(
			sv->out, FINDING_ERROR, FOUND_DRIVER, d->hostname,
			"this is a fault of this build of meshd: install another build, and report the verifier's line",
			"our eBPF programs were refused, so the fallback driver runs: %s", r->driver);
	else if (fallback)
		finding_add(sv->out, FINDING_WARNING, FOUND_DRIVER, d->hostname, mend_of_nft(fallback),
		            "the fallback driver runs, on kernel %s: %s", r->kernel, r->driver);
	else if (!r->driver || !*r->driver)
		finding_add(sv->out, FINDING_WARNING, FOUND_DRIVER, d->hostname,
		            "ask again in some seconds; if it stays, see the log of meshd there",
		            "its data plane is starting");
	else if (!starts_with(r->driver, "ebpf"))
		finding_add(sv->out, FINDING_ERROR, FOUND_DRIVER, d->hostname, "see the log of meshd there",
		            "no data plane: %s", r->driver);
	for (size_t i = 0; i < r->leftovers.n; i++)
		finding_add(sv->out, FINDING_WARNING, FOUND_LEFTOVER, d->hostname, NULL, "%s", r->leftovers.v[i]);
	for (size_t i = 0; i < r->problems.n; i++)
		finding_add_reported(sv->out, d->hostname, &r->problems.v[i]);
	for (size_t i = 0; i < d->shadowed.n; i++)
		finding_add(sv->out, FINDING_WARNING, FOUND_PORT, d->hostname,
		            "stop that process, or publish another port",
		            "published port %s: this node's own addresses do not take it", d->shadowed.v[i]);
	for (size_t i = 0; i < d->silent.n; i++)
		finding_add(sv->out, FINDING_WARNING, FOUND_PORT, d->hostname,
		            "let the program listen there, on all addresses; or do not publish the port",
		            "published port of %s", d->silent.v[i]);
	if (d->clear_why)
		finding_add(
			sv->out, FINDING_WARNING, FOUND_ENCRYPT, d->hostname,
			"the eBPF driver, and a kernel with WireGuard or the package wireguard-go; until then tasks "
			"of encrypted networks run elsewhere",
			"it cannot encrypt: %s", d->clear_why);
	if (d->keys_wait && first_waiting(sv) == d)
		renewal(sv, d);
	subnets_of(sv, d);
	announced_port(sv, d);
}

/* ---- pairs of nodes ----------------------------------------------------------------------------------- */

static const struct doctor_node *node_of(const struct survey *sv, const node_id *id)
{
	for (size_t i = 0; i < sv->n; i++)
		if (ID_EQ(sv->v[i].id, *id))
			return &sv->v[i];
	return NULL;
}

/* Adds the firewall rules on d that drop this traffic with the other node. */
static void blame(struct buf *b, const struct doctor_node *d, const struct doctor_node *other, const char *what)
{
	size_t len = strlen(what);
	LIST_EACH(&d->report.rules, const struct doctor_rule, r) {
		if (r->what && strncmp(r->what, what, len) == 0 && (r->what[len] == ' ' || r->what[len] == '\0') &&
		    (!r->peers.n || strs_has(&r->peers, other->id.s)))
			buf_printf(b, "; on %s %s drops it: %s (%s)", d->hostname, r->where, r->text, r->what);
	}
}

/* out, in: what d sends, and what the other node receives. */
static void blame_both(struct buf *b, const struct doctor_node *d, const struct doctor_node *to, const char *out,
                       const char *in)
{
	blame(b, d, to, out);
	blame(b, to, d, in);
}

void doctor_blame(struct buf *b, const struct doctor_node *d, const struct doctor_node *to, const char *what)
{
	blame_both(b, d, to, what, what);
}

/* libuv's text. Something has answered, so no rule has dropped the packet. */
static bool is_refusal(const char *error)
{
	return streq(error, "connection refused");
}

/* Adds the rules that keep d from connecting to the control port of a manager. */
static void blame_control(struct buf *b, const struct doctor_node *d, const struct doctor_node *to, bool refused)
{
	const char *port = to->announced ? strrchr(to->announced, ':') : NULL;
	CLEAN_FREE char *out = xasprintf("TCP port %.5s out", port ? port + 1 : "2377");
	CLEAN_FREE char *in = xasprintf("TCP port %.5s in", port ? port + 1 : "2377");
	blame_both(b, d, to, out, in);
	if (refused && !strcasestr(buf_str(b), "reject"))
		buf_clear(b);
}

static bool has_failed(const char *way)
{
	return !streq(way, "") && !streq(way, DOCTOR_WAY_OK);
}

static void control_way(struct survey *sv, const struct doctor_node *d, const struct doctor_node *to,
                        const struct doctor_peer *p)
{
	CLEAN_BUF struct buf b = { 0 };
	if (!has_failed(p->control))
		return;
	blame_control(&b, d, to, is_refusal(p->control));
	ADD_FOR_TWO(sv, FINDING_ERROR, FOUND_CONTROL, d, to,
	            is_refusal(p->control) && !b.len
	                    ? "see that meshd runs on the manager and listens at that address, and "
	                      "that a router before it forwards the port"
	                    : "open the port (2377/tcp unless chosen otherwise) between all nodes",
	            "cannot reach the manager's control port: %s%s", p->control, buf_str(&b));
}

static void images_way(struct survey *sv, const struct doctor_node *d, const struct doctor_node *to,
                       const struct doctor_peer *p)
{
	if (!has_failed(p->images) || streq(p->tunnel, DOCTOR_WAY_SILENT) || has_failed(p->control))
		return; /* a way that is cut is reported as such */
	CLEAN_BUF struct buf b = { 0 };
	blame_both(&b, d, to, "TCP port 7946 out", "TCP port 7946 in");
	ADD_FOR_TWO(sv, FINDING_WARNING, FOUND_IMAGES, d, to,
	            is_refusal(p->images) && !b.len ? "see in the other node's log whether meshd listens on "
	                                              "port 7946/tcp; a router before it must forward the port"
	                                            : "open port 7946/tcp between all nodes",
	            "cannot fetch images from the other node, only from registries: %s%s", p->images, buf_str(&b));
}

const struct doctor_peer *doctor_peer_of(const struct doctor_node *d, const node_id *to)
{
	for (size_t i = 0; i < d->report.peers.n; i++)
		if (ID_EQ(d->report.peers.v[i].node, *to))
			return &d->report.peers.v[i];
	return NULL;
}

/* effect: what does not work. */
static void closed_port(struct survey *sv, enum finding_code check, const struct doctor_node *d,
                        const struct doctor_node *to, uint32_t port, const char *effect)
{
	CLEAN_BUF struct buf b = { 0 };
	char mend[160], what[32];
	snprintf(what, sizeof(what), "UDP port %u", port);
	doctor_blame(&b, d, to, what);
	snprintf(mend, sizeof(mend), "let UDP port %u pass between the two, both ways%s", port,
	         b.len ? "" : "; no rule that drops it was found on either: look at what is between them");
	ADD_FOR_TWO(sv, FINDING_ERROR, check, d, to, mend, "no packet to UDP port %u gets there and back: %s%s", port,
	            effect, buf_str(&b));
}

/* Reports that from's packets reach d with another source than from's address. False: nothing says so. */
static bool wrong_source(struct survey *sv, const struct doctor_node *d, const struct doctor_node *from)
{
	static const char mend[] =
		"let the node leave and join again: behind a home router without --data-path-addr; with "
		"--advertise-addr set to that "
		"address if the router forwards all its ports. Or keep the router from translating between nodes";
	if (d->report.strangers.n)
		ADD_FOR_TWO(
			sv, FINDING_ERROR, FOUND_TUNNEL, d, from, mend,
			"tasks of the two cannot talk: probes of the tunnel get no answer, and %s drops probes from "
			"%.64s, which is no node's address",
			d->hostname, d->report.strangers.v[0]);
	else if (from->seen_at)
		ADD_FOR_TWO(
			sv, FINDING_ERROR, FOUND_TUNNEL, d, from, mend,
			"tasks of the two cannot talk: probes of the tunnel get no answer, and %s comes from %.64s, "
			"which it neither has nor advertises",
			from->hostname, from->seen_at);
	return d->report.strangers.n || from->seen_at;
}

/* The tunnel of a node behind NAT runs inside another one, which has a port of its own. */
static void no_path(struct survey *sv, const struct doctor_node *d, const struct doctor_node *to)
{
	CLEAN_BUF struct buf b = { 0 };
	CLEAN_FREE char *what = xasprintf("UDP port %u", sv->port + DOCTOR_NAT_PORT);
	CLEAN_FREE char *mend =
		xasprintf("let %s in at the nodes that are not behind NAT, and out at the routers", what);
	doctor_blame(&b, d, to, what);
	ADD_FOR_TWO(sv, FINDING_ERROR, FOUND_TUNNEL, d, to, mend,
	            "tasks of the two cannot talk: %s is behind NAT, and gets no answer at %s from "
	            "%s, neither directly nor through another node%s",
	            d->hostname, what, to->hostname, buf_str(&b));
}

static bool lists(const struct doctor_node *d, const struct doctor_node *to, enum dp_pair_state state)
{
	LIST_EACH(&d->pairs.listed, const struct dp_pair_status, p)
		if (ID_EQ(p->node, to->id) && p->state == state)
			return true;
	return false;
}

/* pairs.c has the findings of the states that the nodes have reported. */
static bool is_reported(const struct doctor_node *d, const struct doctor_node *to, enum dp_pair_state state)
{
	return lists(d, to, state) || lists(to, d, state);
}

bool doctor_is_encrypted(const struct doctor_node *d, const struct doctor_node *to)
{
	if (is_reported(d, to, DP_PAIR_SILENT))
		return true;
	return pair_needs_encryption(d->setting, d->end, to->end) && !is_reported(d, to, DP_PAIR_IN_CLEAR);
}

const struct doctor_node *doctor_old_end(const struct doctor_node *d, const struct doctor_node *to)
{
	if (d->lacks_pairs == to->lacks_pairs)
		return NULL;

	const struct doctor_node *old = d->lacks_pairs ? d : to;
	const struct doctor_node *other = d->lacks_pairs ? to : d;
	return doctor_is_encrypted(other, old) && !lists(other, old, DP_PAIR_CHANGING) ? old : NULL;
}

bool doctor_lacks_path(const struct doctor_node *d, const struct doctor_node *to)
{
	return strs_has(&d->pathless, to->id.s) || strs_has(&to->pathless, d->id.s);
}

/* A probe needs both directions, so a lost one does not tell which direction fails: report a pair once. */
static void tunnel_way(struct survey *sv, const struct doctor_node *d, const struct doctor_node *to)
{
	const struct doctor_peer *back = doctor_peer_of(to, &d->id);
	if (back && !back->size_max && streq(back->tunnel, DOCTOR_WAY_SILENT) && d > to)
		return;
	if (doctor_lacks_path(d, to)) {
		bool own = strs_has(&d->pathless, to->id.s);
		no_path(sv, own ? d : to, own ? to : d);
		return;
	}
	if (is_reported(d, to, DP_PAIR_SILENT))
		return;
	const struct doctor_node *old = doctor_old_end(d, to);
	if (old) {
		ADD_FOR_TWO(sv, FINDING_ERROR, FOUND_ENCRYPT, d, to, DOCTOR_OLD_END_MEND,
		            "tasks of the two cannot talk: their traffic is encrypted, and " DOCTOR_OLD_END_TEXT,
		            old->hostname);
		return;
	}
	if (doctor_is_encrypted(d, to)) {
		closed_port(sv, FOUND_ENCRYPT, d, to, sv->port + DOCTOR_WIREGUARD_PORT, "tasks of the two cannot talk");
		return;
	}

	CLEAN_BUF struct buf rules = { 0 };
	CLEAN_FREE char *what = xasprintf("UDP port %u", sv->port);
	blame(&rules, d, to, what);
	blame(&rules, to, d, what);
	if (rules.len || (!wrong_source(sv, d, to) && !wrong_source(sv, to, d)))
		closed_port(sv, FOUND_TUNNEL, d, to, sv->port, "tasks of the two cannot talk");
}

/* Only a pair of which both have something to encrypt for the other can agree on a key. */
static void secret_way(struct survey *sv, const struct doctor_node *d, const struct doctor_node *to,
                       const struct doctor_peer *p)
{
	const struct doctor_peer *back = doctor_peer_of(to, &d->id);
	if (d > to || !back || !streq(p->encryption, DOCTOR_WAY_SILENT) || !streq(back->encryption, DOCTOR_WAY_SILENT))
		return;
	if (is_reported(d, to, DP_PAIR_IN_CLEAR) || is_reported(d, to, DP_PAIR_SILENT) || doctor_old_end(d, to))
		return;

	/* The probes of a pair that is still switching go in clear, so they pass. */
	if (!doctor_is_encrypted(d, to))
		closed_port(sv, FOUND_ENCRYPT, d, to, sv->port + DOCTOR_WIREGUARD_PORT,
		            "their tasks on encrypted networks cannot talk");
	else if (!streq(p->tunnel, DOCTOR_WAY_SILENT) && !streq(back->tunnel, DOCTOR_WAY_SILENT))
		closed_port(sv, FOUND_ENCRYPT, d, to, sv->port + DOCTOR_WIREGUARD_PORT,
		            "their traffic cannot switch to encryption");
}

static void mtu_way(struct survey *sv, const struct doctor_node *d, const struct doctor_node *to,
                    const struct doctor_peer *p)
{
	char mend[200];
	if (p->size_max >= p->size_tried)
		return;
	snprintf(mend, sizeof(mend),
	         "ip link set dev %s mtu %u on %s (networks follow), or let the link between them carry %u",
	         d->report.device && *d->report.device && !streq(d->report.device, "lo") ? d->report.device : "DEV",
	         p->size_max, d->hostname, p->size_tried);
	ADD_FOR_TWO(sv, FINDING_ERROR, FOUND_MTU, d, to, mend,
	            "a black hole: its link says %u bytes, but packets of more than %u do not arrive, "
	            "and nobody says so",
	            p->size_tried, p->size_max);
}

static void ways(struct survey *sv, const struct doctor_node *d)
{
	LIST_EACH(&d->report.peers, const struct doctor_peer, p) {
		const struct doctor_node *to = node_of(sv, &p->node);
		if (!to || to->down)
			continue;
		control_way(sv, d, to, p);
		images_way(sv, d, to, p);
		secret_way(sv, d, to, p);
		if (streq(p->tunnel, DOCTOR_WAY_SILENT))
			tunnel_way(sv, d, to);
		else if (streq(p->tunnel, DOCTOR_WAY_OK))
			mtu_way(sv, d, to, p);
		else if (!streq(p->tunnel, ""))
			ADD_FOR_TWO(sv, FINDING_INFO, FOUND_TUNNEL, d, to, NULL, "%s", p->tunnel);
	}
}

/* Debian 12 has this version, and so have the archives that were built there. */
static void old_tls_library(const struct survey *sv)
{
	CLEAN_BUF struct buf names = { 0 };
	size_t count = 0;
	for (size_t i = 0; i < sv->n; i++)
		if (streq(sv->v[i].report.wolfssl, "5.5.4") && count++ < NAMES_SHOWN)
			buf_printf(&names, "%s%s", names.len ? ", " : "", sv->v[i].hostname);
	if (count > NAMES_SHOWN)
		buf_printf(&names, " and %zu more", count - NAMES_SHOWN);
	if (count)
		finding_add(sv->out, FINDING_INFO, FOUND_TLS, NULL,
		            "upgrade to Debian 13 and install meshd's package for it; until then, open the ports 2376, "
		            "2377 "
		            "and 7946 only to your own machines",
		            "Debian 12's wolfSSL 5.5.4 has had no security fixes since 2026-06-12; it runs on %s",
		            buf_str(&names));
}

/*
 * Nodes connect anew after an election, and when a busy leader has kept silent. The daemon of such a node takes the
 * other nodes' connections, unlike one that has stopped. If the asking manager has lost the leader, all nodes seem gone.
 */
static bool only_reconnects(const struct survey *sv, const struct doctor_node *d)
{
	if (!d->reconnects)
		return false;

	for (size_t i = 0; i < sv->n; i++) {
		const struct doctor_peer *way = doctor_peer_of(&sv->v[i], &d->id);
		if (way && streq(way->images, DOCTOR_WAY_OK))
			return true;
	}
	return sv->v[0].reconnects;
}

void doctor_find(const struct doctor_node *nodes, size_t n, uint32_t port, struct findings *out)
{
	struct survey sv = { nodes, n, port, out };
	for (size_t i = 0; i < n; i++) {
		size_t before = out->n;
		if (nodes[i].keeps_breaking)
			finding_add(
				out, FINDING_ERROR, FOUND_CONTROL, nodes[i].hostname,
				"read the reason in the log of meshd on the node, and at \"node disconnected\" in the "
				"leader's",
				"its session with the leader keeps breaking, so changes of its tasks may not reach it");
		if (nodes[i].error && nodes[i].keeps_breaking)
			continue;
		if (nodes[i].error && nodes[i].too_old) {
			finding_add(out, FINDING_ERROR, FOUND_NODE, nodes[i].hostname, TOO_OLD_MEND, TOO_OLD_FINDING);
			continue;
		}
		if (nodes[i].error && nodes[i].shut_down) {
			finding_add(out, FINDING_ERROR, FOUND_NODE, nodes[i].hostname,
			            "wait for its boot, or switch it on",
			            "its machine has shut down in order, and is not back yet");
			continue;
		}
		if (nodes[i].error && only_reconnects(&sv, &nodes[i])) {
			finding_add(out, FINDING_WARNING, FOUND_NODE, nodes[i].hostname,
			            "ask again in a few seconds; if it recurs, see whether the managers lack CPU time",
			            "was not checked: a connection to the leader is being renewed");
			continue;
		}
		if (nodes[i].error) {
			finding_add(out, FINDING_ERROR, FOUND_NODE, nodes[i].hostname,
			            "see that meshd runs there and reaches a manager (its log), and that its clock is "
			            "right",
			            "did not answer: %s", nodes[i].error);
			continue;
		}
		itself(&sv, &nodes[i]);
		ways(&sv, &nodes[i]);
		if (out->n == before)
			finding_add(out, FINDING_OK, FOUND_NODE, nodes[i].hostname, NULL,
			            "meshd %s, kernel %s, %s, cgroup %s, %s mtu %u; ways to %zu other nodes",
			            nodes[i].report.version, nodes[i].report.kernel, nodes[i].report.driver,
			            nodes[i].report.cgroup,
			            nodes[i].report.device && *nodes[i].report.device ? nodes[i].report.device
			                                                              : "underlay",
			            nodes[i].report.mtu, nodes[i].report.peers.n);
	}
	old_tls_library(&sv);
}
