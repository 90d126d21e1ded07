/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/facts.h"

#include "control/model/json.h"
#include "control/model/objects/endpoint.h"
#include "control/why/verdicts.h"

#define RECORD_MAX (256u << 10)
#define ALL_MAX 16384 /* Each list of the facts holds so many entries, of all nodes together. */

#define T why_socket
static SCHEMA(SF_ENUM(1, "Protocol", protocol, &md_protocol_names, 0),
                 SF(2, STR, "Addr", addr, 0),
                 SF(3, U16, "Port", port, 0),
                 SF(4, BOOL, "V6Only", v6only, 0));
#undef T

#define T why_queue
static SCHEMA(SF(1, U64, "BitsPerSecond", bits_per_s, 0),
                 SF(2, U64, "Bytes", bytes, 0),
                 SF(3, U64, "Drops", drops, 0));
#undef T

#define T why_error
static SCHEMA(SF(1, STR, "Text", text, 0),
                 SF(2, STR, "Place", place, 0),
                 SF(3, U32, "Count", count, 0),
                 SF(4, I64, "First", first_ns, 0),
                 SF(5, I64, "Last", last_ns, 0),
                 SF(6, U32, "Lines", lines, 0),
                 SF(7, BOOL, "Traced", traced, 0),
                 SF(8, U32, "Verdict", verdict, 0));
#undef T

#define T why_disk
static SCHEMA(SF(1, STR, "Target", target, 0), SF(2, STR, "Room", room, 0), SF(3, BOOL, "Full", full, 0));
#undef T

#define T why_task
SCHEMA(SF(1, ID, "ID", id, 0),
       SF(2, I64, "Ran", ran_ns, 0),
       SF(3, BOOL, "Paused", paused, 0),
       SF(4, STRS, "Log", log, 0),
       SF(5, STRS, "Entrypoint", entrypoint, 0),
       SF(6, STRS, "Cmd", cmd, 0),
       SF(7, STRS, "Exposed", exposed, 0),
       SF(8, STRS, "HealthTest", health_test, 0),
       SF(9, STR, "User", user, 0),
       SF(10, STR, "Similar", similar, 0),
       SF(11, U32, "FailedChecks", failed_checks, 0),
       SF(12, I64, "CheckCode", check_code, 0),
       SF(13, STR, "CheckOutput", check_output, 0),
       SF(14, BOOL, "SocketsKnown", sockets_known, 0),
       SF_LIST(15, "Sockets", sockets, why_socket, 0),
       SF(16, STR, "LogTrouble", log_trouble, 0),
       SF(17, BOOL, "Ended", ended, 0),
       SF_PTR(18, "QueueIn", queue_in, why_queue, 0),
       SF_PTR(19, "QueueOut", queue_out, why_queue, 0),
       SF(20, STR, "Blocked", blocked, 0),
       SF(21, STR, "Unblock", unblock, 0),
       SF(22, STR, "Uncounted", uncounted, 0),
       SF_LIST(23, "Errors", errors, why_error, 0),
       SF(24, STRS, "Filled", filled, 0),
       SF(25, STRS, "Bare", bare, 0),
       SF(26, STR, "Program", program, 0),
       SF(27, STR, "Interpreter", interpreter, 0),
       SF(28, BOOL, "CheckLate", check_late, 0),
       SF(29, STRS, "Written", written, 0),
       SF(30, U32, "Stalled", stalled, 0),
       SF(31, I64, "StalledAge", stalled_ns, 0),
       SF(32, I64, "Answered", answered_ns, 0),
       SF(33, BOOL, "StartFailed", start_failed, 0),
       SF_LIST(34, "Disks", disks, why_disk, 0));
#undef T

#define T why_name
static SCHEMA(SF(1, ID, "Task", task, 0), SF(2, STR, "Name", name, 0), SF(3, I64, "Age", age_ns, 0),
              SF(4, U64, "Count", count, 0));
#undef T

#define T why_drop
static SCHEMA(SF(1, STR, "Reason", reason, 0),
                 SF(2, STR, "Text", text, 0),
                 SF(3, STR, "From", from, 0),
                 SF(4, STR, "FromName", from_name, 0),
                 SF(5, STR, "To", to, 0),
                 SF(6, STR, "ToName", to_name, 0),
                 SF(7, STR, "Target", target, 0),
                 SF(8, STR, "Network", network, 0),
                 SF(9, U64, "Count", count, 0),
                 SF(10, STR, "ToHost", to_host, 0));
#undef T

#define T why_requests
static SCHEMA(SF(1, ID, "Service", service, 0),
                 SF(2, STR, "Name", name, 0),
                 SF(3, U32, "Failures", failures, 0),
                 SF(4, U32, "Code", code, 0),
                 SF(5, BOOL, "ByTask", by_task, 0),
                 SF(6, I64, "Failed", failed_ns, 0),
                 SF(7, I64, "Served", served_ns, 0),
                 SF(8, U32, "GRPC", grpc, 0),
                 SF(9, U32, "Recent", recent, 0),
                 SF(10, U32, "RecentFailed", recent_failed, 0),
                 SF(11, U64, "RecentMilliseconds", recent_ms, 0),
                 SF(12, I64, "Succeeded", succeeded_ns, 0),
                 SF(13, ID, "SucceededBy", succeeded_by, 0),
                 SF(14, U32, "RecentStreaks", recent_streaks, 0),
                 SF(15, I64, "Error", error_ns, 0),
                 SF(16, I64, "Pause", pause_ns, 0),
                 SF(17, BOOL, "AnswersOthers", answers_others, 0));
#undef T

#define T why_share
static SCHEMA(SF(1, ID, "Task", task, 0), SF(2, U32, "Percent", percent, 0), SF(3, BOOL, "Slow", slow, 0));
#undef T

#define T why_clients
static SCHEMA(SF(1, ID, "Service", service, 0),
                 SF(2, I64, "Served", served_ns, 0),
                 SF(3, I64, "Refused", refused_ns, 0),
                 SF(4, I64, "ThirdRefused", third_refused_ns, 0));
#undef T

#define T why_unread
static SCHEMA(SF(1, ID, "Task", task, 0),
                 SF(2, U16, "Port", port, 0),
                 SF(3, BOOL, "UDP", udp, 0),
                 SF(4, I64, "Waited", waited_ns, 0));
#undef T

#define T why_resolved
static SCHEMA(SF(1, ID, "Service", service, 0), SF(2, STR, "Name", name, 0), SF(3, STR, "Address", address, 0));
#undef T

#define T why_record
SCHEMA(SF_PTR(1, "Task", task, why_task, 0),
       SF_LIST(2, "Names", names, why_name, 0),
       SF_LIST(3, "Drops", drops, why_drop, 0),
       SF(4, STRS, "Silent", silent, 0),
       SF_LIST(5, "Totals", totals, why_drop, 0),
       SF_PTR(6, "Outcomes", outcomes, task_outcomes, 0),
       SF_LIST(7, "Requests", requests, why_requests, 0),
       SF_LIST(8, "Shares", shares, why_share, 0),
       SF_SUB(9, LIST_OF, "Faults", faults, finding, &node_finding_schema, 0),
       SF_PTR(10, "Lookups", lookups, service_lookups, 0),
       SF_LIST(11, "Clients", clients, why_clients, 0),
       SF(12, STRS, "History", history, 0),
       SF_LIST(13, "Unread", unread, why_unread, 0),
       SF_LIST(14, "Resolved", resolved, why_resolved, 0));
#undef T

static void empty_if_null(char **text)
{
	if (!*text)
		*text = xstrdup("");
}

static void add_task(struct why_facts *f, const struct map *tasks, const char *node, struct why_record *r)
{
	struct why_task *t = r->task;
	if (!t || !map_has(tasks, t->id.s) || !streq(map_get(tasks, t->id.s), node))
		return;
	if (t->log.n > WHY_LOG_LINES || t->sockets.n > WHY_SOCKETS_MAX || t->errors.n > WHY_ERRORS_MAX ||
	    t->disks.n > WHY_DISKS_MAX)
		return;

	LIST_EACH(&t->sockets, struct why_socket, s)
		empty_if_null(&s->addr);
	LIST_EACH(&t->errors, struct why_error, e)
		empty_if_null(&e->text);
	empty_if_null(&t->check_output);

	r->task = NULL;
	sch_free(&why_task_schema, map_put(&f->tasks, t->id.s, t));
}

static void add_outcomes(struct why_facts *f, const char *node, struct task_outcomes *t)
{
	if (!t || t->calls.n > OUTCOME_CALLS_MAX || t->limits.n > OUTCOME_RESOURCE_MAX || f->outcomes.n >= ALL_MAX)
		return;
	if (t->ports.n > OUTCOME_PORTS_MAX)
		return;

	LIST_EACH(&t->calls, struct outcome_call, c)
		empty_if_null(&c->peer);

	struct why_outcomes *o = LIST_ADD(&f->outcomes);
	mesh_id_set(o->node.s, node);
	o->of = *t;
	*t = (struct task_outcomes){ 0 };
}

static void add_lookups(struct why_facts *f, const char *node, struct service_lookups *l)
{
	if (!l || l->servers.n > NAME_SERVERS_MAX || f->lookups.n >= ALL_MAX)
		return;

	empty_if_null(&l->server);
	LIST_EACH(&l->servers, struct name_server, s)
		empty_if_null(&s->address);

	struct why_lookups *added = LIST_ADD(&f->lookups);
	mesh_id_set(added->node.s, node);
	added->of = *l;
	*l = (struct service_lookups){ 0 };
}

static void copy_drop(struct why_drop *d, const char *node, const struct why_drop *from)
{
	sch_copy(&why_drop_schema, d, from);
	char **texts[] = { &d->reason,  &d->text,   &d->from,    &d->from_name, &d->to,
		           &d->to_name, &d->target, &d->network, &d->to_host };
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		empty_if_null(texts[i]);
	mesh_id_set(d->node.s, node);
}

int why_facts_add(struct why_facts *f, const struct map *tasks, const char *node, const char *json, size_t n)
{
	SCH_LOCAL(why_record, r);
	if (n > RECORD_MAX || md_json_decode(&why_record_schema, &r, json, n, NULL, NULL))
		return MESH_E_INVALID;

	add_task(f, tasks, node, &r);
	add_outcomes(f, node, r.outcomes);
	add_lookups(f, node, r.lookups);

	for (size_t i = 0; i < r.names.n && i < WHY_NAMES_MAX && f->names.n < ALL_MAX; i++)
		if (r.names.v[i].name)
			sch_copy(&why_name_schema, LIST_ADD(&f->names), &r.names.v[i]);

	for (size_t i = 0; i < r.requests.n && i < WHY_REQUESTS_MAX && f->requests.n < ALL_MAX; i++)
		if (r.requests.v[i].name)
			sch_copy(&why_requests_schema, LIST_ADD(&f->requests), &r.requests.v[i]);
	for (size_t i = 0; i < r.shares.n && i < WHY_REQUESTS_MAX && f->shares.n < ALL_MAX; i++)
		*LIST_ADD(&f->shares) = r.shares.v[i];

	for (size_t i = 0; i < r.drops.n && i < WHY_DROPS_MAX && f->drops.n < ALL_MAX; i++)
		copy_drop(LIST_ADD(&f->drops), node, &r.drops.v[i]);
	for (size_t i = 0; i < r.totals.n && i < WHY_DROPS_MAX && f->totals.n < ALL_MAX; i++)
		copy_drop(LIST_ADD(&f->totals), node, &r.totals.v[i]);

	for (size_t i = 0; i < r.faults.n && i < WHY_FAULTS_MAX && f->faults.n < ALL_MAX; i++)
		finding_add_reported(&f->faults, node, &r.faults.v[i]);

	for (size_t i = 0; i < r.clients.n && f->clients.n < ALL_MAX; i++)
		*LIST_ADD(&f->clients) = r.clients.v[i];
	for (size_t i = 0; i < r.history.n && i < WHY_HISTORY_MAX && f->history.count < ALL_MAX; i++)
		map_put(&f->history, r.history.v[i], NULL);

	for (size_t i = 0; i < r.unread.n && i < WHY_UNREAD_MAX && f->unread.n < ALL_MAX; i++) {
		mesh_id_set(r.unread.v[i].node.s, node);
		*LIST_ADD(&f->unread) = r.unread.v[i];
	}
	for (size_t i = 0; i < r.resolved.n && i < WHY_RESOLVED_MAX && f->resolved.n < ALL_MAX; i++)
		if (r.resolved.v[i].name && r.resolved.v[i].address)
			sch_copy(&why_resolved_schema, LIST_ADD(&f->resolved), &r.resolved.v[i]);

	for (size_t i = 0; i < r.silent.n && f->silences.n < ALL_MAX; i++) {
		if (!mesh_id_valid(r.silent.v[i]))
			continue;
		struct why_silence *s = LIST_ADD(&f->silences);
		mesh_id_set(s->from.s, node);
		mesh_id_set(s->to.s, r.silent.v[i]);
	}
	return 0;
}

void why_facts_hide_files(struct why_facts *f)
{
	f->files_hidden = true;
	MAP_FOREACH(&f->tasks, e) {
		struct why_task *t = e->value;
		str_set(&t->similar, NULL);
		str_set(&t->program, NULL);
		str_set(&t->interpreter, NULL);
		strs_clear(&t->filled);
		strs_clear(&t->bare);
	}
}

void why_facts_hide_logs(struct why_facts *f)
{
	MAP_FOREACH(&f->tasks, e)
		why_keep_verdicts(e->value);
}

void why_facts_fini(struct why_facts *f)
{
	MAP_FOREACH(&f->tasks, e)
		sch_free(&why_task_schema, e->value);
	map_fini(&f->tasks);
	map_fini_with(&f->errors, free);

	sch_list_clear(&why_name_schema, &f->names);
	sch_list_clear(&why_drop_schema, &f->drops);
	sch_list_clear(&why_drop_schema, &f->totals);
	sch_list_clear(&why_requests_schema, &f->requests);

	LIST_EACH(&f->outcomes, struct why_outcomes, o)
		sch_clear(&task_outcomes_schema, &o->of);
	free(f->outcomes.v);
	LIST_EACH(&f->lookups, struct why_lookups, l)
		sch_clear(&service_lookups_schema, &l->of);
	free(f->lookups.v);
	free(f->shares.v);
	free(f->silences.v);
	free(f->clients.v);
	free(f->unread.v);
	sch_list_clear(&why_resolved_schema, &f->resolved);
	map_fini(&f->history);
	findings_fini(&f->faults);
	*f = (struct why_facts){ 0 };
}
