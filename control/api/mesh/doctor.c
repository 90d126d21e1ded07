/* SPDX-License-Identifier: GPL-2.0-or-later */
/* /_mesh/doctor: asks every node to check itself and its connections to the others, and makes findings of all reports. */
#include "control/doctor/connections.h"

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/doctor/labels.h"
#include "control/doctor/pairs.h"
#include "control/findings/hooks.h"
#include "control/manager/allocator/allocator.h"
#include "control/api/mesh/handlers.h"
#include "control/api/mesh/why.h"
#include "control/doctor/checked.h"
#include "control/model/labels/publish.h"
#include "control/model/network/encryption.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

#define DOCTOR_MS 20000
#define SERVICES_MS 9000 /* for the connections of why, which a node that hangs must not hold up for long */

struct visit {
	struct req *r; /* NULL: it is a survey, and has the next two */
	doctor_surveyed surveyed;
	void *arg;
	struct api *api;
	struct rpc_ask *ask;     /* NULL once it has ended */
	struct rpc_ask *connect; /* the same, of the real connections */
	struct doctor_plan plan;
	struct map connecting; /* ids of the nodes whose results are missing */
	int64_t asked_mono, asked_wall;
	struct VEC(struct doctor_node) nodes;
	struct VEC(char *) texts; /* strings that the nodes point to */
	uint32_t port;
	void (*done)(struct req *r, const struct findings *all); /* NULL: the findings are the answer */
	struct why_answer services;
	uint64_t turn;
	bool connects, checks_nodes;
	const struct str_list *ids; /* of doctor_connect, as is the next; else NULL */
	struct map *checked;
};

static struct visit *start_visit(struct visit what, struct store *s);

static uint64_t patience_ms(const struct visit *v)
{
	return v->ids ? SERVICES_MS : DOCTOR_MS;
}

static const char *keep(struct visit *v, const char *text)
{
	char *copy = xstrdup(text ? text : "");
	vec_push(&v->texts, copy);
	return copy;
}

static void overlaps_free(struct doctor_node *d)
{
	for (size_t i = 0; i < d->overlaps.n; i++) {
		free(d->overlaps.v[i].range);
		free(d->overlaps.v[i].network);
		free(d->overlaps.v[i].subnet);
	}
	free(d->overlaps.v);
}

static void visit_free(void *arg)
{
	CLEAN_FREE struct visit *v = arg;
	if (v->r)
		req_own(v->r, NULL, NULL);
	rpc_ask_cancel(v->ask);
	rpc_ask_cancel(v->connect);
	for (size_t i = 0; i < v->nodes.len; i++) {
		sch_clear(&doctor_report_schema, &v->nodes.data[i].report);
		strs_clear(&v->nodes.data[i].shadowed);
		strs_clear(&v->nodes.data[i].silent);
		strs_clear(&v->nodes.data[i].pathless);
		overlaps_free(&v->nodes.data[i]);
		sch_clear(&dp_pairs_schema, &v->nodes.data[i].pairs);
	}
	for (size_t i = 0; i < v->texts.len; i++)
		free(v->texts.data[i]);
	vec_fini(&v->nodes);
	vec_fini(&v->texts);
	doctor_plan_fini(&v->plan);
	sch_clear(&why_answer_schema, &v->services);
	map_fini(&v->connecting);
}

/* Only a leader can vouch for a node without a connection. */
static void confirm_reconnects(struct visit *v)
{
	const struct store *s = v->api->ops->store(v->api->arg);
	struct api_local_state local;

	api_local(v->api, &local);
	VEC_EACH(&v->nodes, struct doctor_node, d) {
		const struct md_node *n = s && local.leader ? store_get(s, STORE_NODE, d->id.s) : NULL;
		d->reconnects &= n && n->status.state == MD_NODE_READY;
	}
}

static void read_pairs(struct visit *v, const struct store *s)
{
	static const struct dp_pairs none;
	VEC_EACH(&v->nodes, struct doctor_node, d) {
		const struct md_node *n = store_get(s, STORE_NODE, d->id.s);
		const struct dp_pairs *report = n ? pairs_report(s, n) : NULL;
		d->setting = report ? md_encrypt_setting(store_cluster(s)) : DP_ENCRYPT_UNKNOWN;
		d->lacks_pairs = n && pairs_is_old(n);
		sch_replace(&dp_pairs_schema, &d->pairs, report ?: &none);
	}
}

/* "why" reads this in the store itself. */
static void read_breaks(struct visit *v, const struct store *s)
{
	VEC_EACH(&v->nodes, struct doctor_node, d) {
		const struct md_node *n = store_get(s, STORE_NODE, d->id.s);
		d->keeps_breaking = n && n->status.cause == CAUSE_SESSION_BREAKS;
	}
}

static void answer(struct visit *v)
{
	CLEAN_FINDINGS struct findings all = { 0 };
	const struct store *store = v->api->ops->store(v->api->arg);
	bool well = true;
	confirm_reconnects(v);
	if (store)
		read_pairs(v, store); /* again, so that doctor_find and pairs_find see the same reports */
	if (store && !v->done)
		read_breaks(v, store);
	doctor_find(v->nodes.data, v->nodes.len, v->port, &all);
	if (v->done)
		doctor_plan_steps(&v->plan, NULL, v->nodes.data, v->nodes.len, v->port, &all);
	else
		doctor_plan_find(&v->plan, v->nodes.data, v->nodes.len, v->port, &all);
	if (store) {
		pairs_find(store, v->nodes.data, v->nodes.len, &all);
		FINDERS_EACH(f, of_cluster)
			f->findings->of_cluster(store, clock_wall_ns(), &all);
		doctor_labels_find(store, &all);
	}
	why_tell_doctor(&v->services, &all);
	if (v->done) {
		v->done(v->r, &all);
		return;
	}
	for (size_t i = 0; i < all.n; i++)
		well &= all.v[i].severity < FINDING_ERROR;
	struct jw w = jw_begin('{');
	jw_kbool(&w, "Well", well);
	jw_kopen(&w, "Findings", '[');
	LIST_EACH(&all, const struct finding, f)
		md_json_write(&w, &doctor_finding_schema, f);
	jw_close(&w, ']');
	jw_kopen(&w, "Reports", '[');
	for (size_t i = 0; i < v->nodes.len; i++) {
		jw_open(&w, '{');
		jw_kstr(&w, "NodeID", v->nodes.data[i].id.s);
		jw_kstr(&w, "Hostname", v->nodes.data[i].hostname);
		jw_kint(&w, "ClockOffsetNanoseconds", v->nodes.data[i].offset_ns);
		jw_kint(&w, "ClockErrorNanoseconds", v->nodes.data[i].error_ns);
		md_json_members(&w, &doctor_report_schema, &v->nodes.data[i].report, 0, doctor_report_schema.n);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	jw_close(&w, '}');
	req_reply_json(v->r, 200, &w);
}

/* After a failure all is tried again, while the nodes look for its cause. So a task that just stops is no finding. */
static void finish_services(struct visit *v)
{
	struct visit again = {
		.r = v->r, .done = v->done, .turn = v->turn, .checks_nodes = true, .ids = v->ids, .checked = v->checked
	};
	struct store *s = v->api->closing ? NULL : v->api->ops->store(v->api->arg);
	bool failed = false;
	VEC_EACH(&v->plan.attempts, const struct doctor_attempt, a)
		failed |= doctor_has_failed(a);
	if (failed && !v->checks_nodes && s && store_cluster(s)) {
		visit_free(v);
		start_visit(again, s);
		return;
	}
	doctor_checked_make(&v->plan, v->nodes.data, v->nodes.len, v->port, v->checked);
	visit_free(v);
	again.done(again.r, NULL);
}

/* The API may have closed meanwhile, so this reads only the reports. */
static void finish_survey(struct visit *v)
{
	struct findings all = { 0 };
	doctor_find(v->nodes.data, v->nodes.len, v->port, &all);
	v->surveyed(v->arg, &all);
	findings_fini(&all);
	visit_free(v);
}

static void finish(struct visit *v)
{
	if (!v->r) {
		finish_survey(v);
		return;
	}
	if (v->ids) {
		finish_services(v);
		return;
	}
	answer(v);
	visit_free(v);
}

static struct doctor_node *node_of(struct visit *v, const char *id)
{
	for (size_t i = 0; i < v->nodes.len; i++)
		if (streq(v->nodes.data[i].id.s, id))
			return &v->nodes.data[i];
	return NULL;
}

/* A node sends two records: first its time, at once; then its report. */
static void on_record(void *arg, const char *node, const char *json, size_t n)
{
	struct visit *v = arg;
	struct doctor_node *d = node_of(v, node);
	struct doctor_report r = { 0 };
	struct mesh_err err = { 0 };
	if (!d)
		return;
	if (md_json_decode(&doctor_report_schema, &r, json, n, NULL, &err)) {
		d->error = keep(v, err.msg);
		sch_clear(&doctor_report_schema, &r);
		return;
	}
	if (!r.version || !*r.version) {
		int64_t trip = clock_mono_ns() - v->asked_mono;
		d->offset_ns = r.time - (v->asked_wall + trip / 2);
		d->error_ns = trip / 2;
	} else {
		d->error = NULL;
	}
	sch_clear(&doctor_report_schema, &d->report);
	d->report = r;
}

static void on_node_end(void *arg, const char *node, int code, const struct mesh_err *err)
{
	struct visit *v = arg;
	struct doctor_node *d = node_of(v, node);
	if (d && code && code != MESH_E_TIMEOUT)
		d->error = keep(v, mesh_err_text(err, code));
	if (d)
		d->reconnects = code == MESH_E_CLOSED;
}

static void on_end(void *arg)
{
	struct visit *v = arg;
	v->ask = NULL;
	if (!v->connect)
		finish(v);
}

/* ---- real connections ---------------------------------------------------------------------------- */

static void on_connect_end(void *arg)
{
	struct visit *v = arg;
	v->connect = NULL;
	if (!v->ask)
		finish(v);
}

/* Nodes keep their listeners until the question is closed. */
static void on_connected(void *arg, const char *node, int code, const struct mesh_err *)
{
	struct visit *v = arg;
	(void)code; /* the node's connections count as not tried */
	if (!map_del(&v->connecting, node) || v->connecting.count)
		return;
	rpc_ask_cancel(v->connect);
	on_connect_end(v);
}

static void on_news(void *arg, const char *node, const char *json, size_t n)
{
	struct visit *v = arg;
	SCH_LOCAL(doctor_news, news);
	bool valid = md_json_decode(&doctor_news_schema, &news, json, n, NULL, NULL) == 0;
	if (valid)
		doctor_plan_note(&v->plan, node, &news);
	if (!valid || news.done)
		on_connected(v, node, 0, NULL);
}

static void ask_to_connect(struct visit *v, const struct str_list *orders)
{
	static const struct rpc_ask_ops ops = { on_news, on_connected, on_connect_end };
	for (size_t i = 0; i < v->plan.attempts.len; i++)
		map_put(&v->connecting, v->plan.attempts.data[i].from.s, v);
	if (orders->n)
		v->connect = v->api->ops->ask(v->api->arg, &(struct rpc_question){ "connect", *orders, patience_ms(v) },
		                              &ops, v);
}

/* ---- facts from the store ------------------------------------------------------------------------ */

static void add_shadowed(struct store *s, struct doctor_node *d, const struct md_node_description *node)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		LIST_EACH(&v->endpoint.ports, const struct md_port, p) {
			const struct md_host_port *h = md_service_port_listener(node, v, p);
			if (!h || p->mode == MD_PUBLISH_HOST)
				continue;
			strs_addf(&d->shadowed, "%u/%s of service %s is listened on by %s", h->port,
			          md_protocol_names.names[h->protocol], v->spec.name,
			          h->process && *h->process ? h->process : "a process of the host");
		}
}

/* Adds published ports of running tasks on which nothing listens. Tasks that have just started have no error yet. */
static void add_silent(struct store *s, struct doctor_node *d)
{
	struct store_list tasks = store_tasks_of_node(s, d->id.s);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (t->status.state != MD_TASK_RUNNING || !t->status.silent || !t->status.err || !*t->status.err)
			continue;
		if (!ID_EMPTY(t->service) && t->status.traffic == MD_TRAFFIC_STARTING)
			continue; /* its node still waits for it */
		CLEAN_FREE char *name = md_task_container_name(t);
		CLEAN_FREE char *text = ID_EMPTY(t->service)
		                                ? xasprintf("container %s: %s", name, t->status.err)
		                                : xasprintf("service %s: %s", t->service_name, t->status.err);
		strs_add_once(&d->silent, text);
	}
}

static void add_overlaps(struct store *s, struct doctor_node *d, const struct md_node *node)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		const char *subnet = n->ipam.configs.n ? n->ipam.configs.v[0].subnet : NULL;
		struct cidr covered;
		char text[CIDR_TEXT_MAX];
		if (!subnet || !alloc_node_covered(node, subnet, &covered))
			continue;
		*LIST_ADD(&d->overlaps) = (struct doctor_overlap){ .range = xstrdup(cidr_format(covered, text)),
			                                           .network = xstrdup(n->spec.name),
			                                           .subnet = xstrdup(subnet),
			                                           .ingress = n->spec.ingress };
	}
}

static void add_nat(struct visit *v, struct doctor_node *d, const struct md_node *n)
{
	const struct md_node_description *own = &n->description;
	size_t len = n->status.addr ? strlen(n->status.addr) : 0;
	bool known =
		!len || streq(n->status.addr, own->data_path_addr) || underlay_text_is_behind_nat(own->data_path_addr);
	for (size_t i = 0; i < own->paths.n; i++)
		if (streq(own->paths.v[i].kind, "none"))
			strs_add(&d->pathless, own->paths.v[i].node.s);
	for (size_t i = 0; !known && i < own->host_addrs.n; i++)
		known = strncmp(own->host_addrs.v[i], n->status.addr, len) == 0 && own->host_addrs.v[i][len] == '/';
	if (!known && !ip_text_is_loopback(n->status.addr))
		d->seen_at = keep(v, n->status.addr);
}

#define KEYS_WAIT_NS (600 * NS_PER_SEC)

static bool any_encrypted(const struct store *s)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (md_network_encrypted(&n->spec))
			return true;
	return false;
}

static void add_node(struct visit *v, struct store *s, const struct md_node *n, const char *self)
{
	struct doctor_node d = { .hostname = keep(v, n->description.hostname),
		                 .manager = n->manager != NULL,
		                 .down = md_node_absent(n) || n->description.leaving,
		                 .shut_down = n->description.leaving,
		                 .too_old = n->status.cause == CAUSE_TOO_OLD,
		                 .error = "no report in time" };
	mesh_id_set(d.id.s, n->meta.id);
	add_shadowed(s, &d, &n->description);
	add_overlaps(s, &d, n);
	add_silent(s, &d);
	add_nat(v, &d, n);
	d.end = md_pair_end(n);
	d.end.addr = keep(v, d.end.addr);
	if (!n->description.wireguard.n && any_encrypted(s))
		d.clear_why = keep(v, n->description.clear_why ? n->description.clear_why : "no reason is known");
	d.keys_wait = n->description.key_step == 1 + REKEY_READY &&
	              (n->description.pairs.encrypted || any_encrypted(s)) &&
	              clock_wall_ns() - n->description.key_since > KEYS_WAIT_NS;
	if (n->manager)
		d.announced = keep(v, n->manager->addr);
	vec_push(&v->nodes, d);
	size_t last = v->nodes.len - 1;
	if (streq(n->meta.id, self) && last) {
		d = v->nodes.data[0];
		v->nodes.data[0] = v->nodes.data[last];
		v->nodes.data[last] = d;
	}
}

/* "peer=ID ADDRESS DRIVER MANAGER", MANAGER "-" for workers; see doctor_uv.c. */
static void add_peer(struct str_list *args, const struct md_node *n)
{
	const char *driver = n->description.data_plane ? n->description.data_plane : "";
	const char *addr = n->description.data_path_addr;
	if (md_node_absent(n) || !addr || !*addr)
		return;
	strs_addf(args, "peer=%s %s %.*s %s", n->meta.id, addr, (int)strcspn(driver, ":"), *driver ? driver : "none",
	          n->manager && n->manager->addr && *n->manager->addr ? n->manager->addr : "-");
}

/* what: has the request or the API, and what it asks for. NULL: the visit is over already. */
static struct visit *start_visit(struct visit what, struct store *s)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end, on_end };
	struct api_local_state l;
	CLEAN_STRS struct str_list args = { 0 }, orders = { 0 };
	struct api *a = what.r ? what.r->api : what.api;
	struct visit *v = xmemdup(&what, sizeof(what));
	const struct md_cluster *c = store_cluster(s);
	v->api = a;
	v->turn = v->turn ? v->turn : (uint64_t)clock_wall_ns() / NS_PER_MS;
	v->port = c->data_path_port ? c->data_path_port : 4789;
	api_local(a, &l);
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		add_node(v, s, n, l.node_id);
		add_peer(&args, n);
	}
	read_pairs(v, s);
	if (v->ids)
		doctor_plan_services(s, v->ids, v->turn, &v->plan);
	else if (v->connects)
		doctor_plan_make(s, v->turn, &v->plan);
	doctor_plan_args(&v->plan, &orders, &args);
	if (v->r)
		req_own(v->r, visit_free, v);
	v->asked_mono = clock_mono_ns();
	v->asked_wall = clock_wall_ns();
	if (v->checks_nodes)
		v->ask = a->ops->ask(a->arg, &(struct rpc_question){ "check", args, patience_ms(v) }, &ops, v);
	ask_to_connect(v, &orders);
	if (v->ask || v->connect)
		return v;

	finish(v);
	return NULL;
}

struct visit *doctor_survey(struct api *a, doctor_surveyed done, void *arg)
{
	struct store *s = a->ops->ask ? a->ops->store(a->arg) : NULL;
	if (!s || !store_cluster(s))
		return NULL;
	return start_visit((struct visit){ .api = a, .surveyed = done, .arg = arg, .checks_nodes = true }, s);
}

void doctor_survey_cancel(struct visit *v)
{
	if (v)
		visit_free(v);
}

void doctor_visit(struct req *r, bool connect, void (*done)(struct req *r, const struct findings *all))
{
	start_visit((struct visit){ .r = r, .done = done, .connects = connect, .checks_nodes = true }, r->store);
}

void doctor_connect(struct req *r, const struct str_list *ids, struct map *checked,
                    void (*done)(struct req *r, const struct findings *none))
{
	start_visit((struct visit){ .r = r, .done = done, .ids = ids, .checked = checked }, r->store);
}

static void subject_free(void *data)
{
	why_subject_fini(data);
	free(data);
}

/* The services come first, so that the nodes are idle again when their clocks are compared. */
static void on_services(void *arg, const struct store *s, struct why_facts *facts)
{
	CLEAN_REQ struct req *r = arg;
	struct mesh_err err = { 0 };
	struct visit what = { .r = r, .checks_nodes = true };
	if (req_live(r) && s) {
		if (r->read_only_user)
			why_facts_hide_files(facts);
		why_answer_of(r->api, s, r->data, facts, NULL, &what.services);
		if (r->read_only_user)
			why_hide_values(&what.services);
		what.connects = !req_flag(r, "noconnect");
		start_visit(what, r->api->ops->store(r->api->arg));
	} else if (req_live(r)) {
		req_fail(r, api_not_manager(r->api, &err), &err);
	}
}

void api_mesh_doctor(struct req *r)
{
	if (!r->api->ops->ask) {
		req_error(r, 501, "this daemon cannot ask other nodes");
		return;
	}
	struct why_subject *all = XNEW(struct why_subject);
	why_subject_all(r->store, all);
	all->only_services = true;
	req_keep(r, all, subject_free);
	why_ask_start(r->api, r->store, all, false, on_services, req_ref(r));
}
