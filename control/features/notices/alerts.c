/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/notices/alerts.h"

#include "base/core/mem.h"
#include "control/features/notices/changes.h"
#include "control/model/nodes/reboot.h"
#include "control/features/notices/wording.h"
#include "control/model/objects/service.h"

#define GAP_NS (5 * ALERTS_ROUND_NS / 2) /* A finding that is missing from one round has still lasted. */
#define SLACK_NS (2 * NS_PER_SEC)        /* The nodes answer within about this time. */

/* The rounds have seen a finding like this. */
struct sighting {
	int64_t since, seen_at;
	bool error;
	int64_t error_since; /* It has had its present severity since this time. */
	bool confirmed;      /* A success has followed it. */
};

struct round {
	struct alerts_memory *memory;
	struct md_notices_status *status;
	const struct store *store;
	const struct why_answer *answer;
	int64_t now;
	struct map worst;       /* This maps each key to its worst finding that is told by itself. */
	struct map rooted;      /* These keys have findings with a root. */
	struct str_list absent; /* These subjects are nodes that are down. */
	struct changes changes;
};

void alerts_memory_fini(struct alerts_memory *m)
{
	map_fini_with(&m->sightings, free);
	*m = (struct alerts_memory){ 0 };
}

/* ---- what a round has seen ---- */

/* The answer has the worst findings first. A receiver that takes nothing cannot be told so, and no root hides harm. */
static void sort_findings(struct round *r)
{
	LIST_EACH(&r->answer->findings, struct finding, f) {
		if (f->severity < FINDING_WARNING || (f->code == FOUND_WEBHOOK && f->kind == WHY_CLUSTER))
			continue;

		CLEAN_FREE char *key = finding_key(f);
		if (f->root && !f->harm)
			map_put(&r->rooted, key, NULL);
		else if (!map_has(&r->worst, key))
			map_put(&r->worst, key, f);
	}
}

static bool is_open(const struct md_alert *a)
{
	return a && !a->ended_at;
}

static bool was_told_down(const struct round *r, const char *subject)
{
	LIST_EACH(&r->status->alerts, const struct md_alert, a)
		if (is_open(a) && streq(a->subject, subject) && finding_code_of(a->cause) == FOUND_DOWN)
			return true;
	return false;
}

/* A machine that has shut down and stays off is no reboot, once the owner has been told. */
static void look_at_nodes(struct round *r, const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		CLEAN_FREE char *subject = xasprintf("node %s", md_node_name(n));
		if (md_reboot_under_way(n) || (md_node_expected(n) && !was_told_down(r, subject)))
			r->memory->rebooted_at = r->now;
		if (n->status.state != MD_NODE_READY)
			strs_add(&r->absent, subject);
	}
}

static struct sighting *sight(struct round *r, const char *key, const struct finding *f, bool is_alert)
{
	struct sighting *s = MAP_ENSURE(&r->memory->sightings, key, struct sighting);
	bool error = f->severity == FINDING_ERROR;
	bool is_new = !s->since || (!is_alert && r->now - s->seen_at > GAP_NS);

	if (is_new)
		s->since = r->now;
	if (is_new || s->error != error)
		s->error_since = r->now;
	s->error = error;
	s->seen_at = r->now;
	s->confirmed = false;
	return s;
}

/* ---- troubles that last ---- */

static bool is_told_once(const struct finding *f)
{
	return f->rolled_back || f->code == FOUND_EXPIRY;
}

/* Is it known that no other task will be tried? The next run of a job may hide that within a minute. */
static bool has_given_up(const struct round *r, const struct finding *worst)
{
	LIST_EACH(&r->answer->findings, const struct finding, f)
		if (f->code == FOUND_RESTARTS && f->severity == FINDING_ERROR && streq(f->name, worst->name))
			return finding_is_about_tasks(worst);
	return false;
}

static int64_t time_to_last(const struct round *r, const struct finding *f)
{
	if (is_told_once(f) || has_given_up(r, f))
		return 0;

	bool after_reboot = r->memory->rebooted_at && r->now - r->memory->rebooted_at < ALERTS_LASTING_NS;
	return f->planned || after_reboot ? ALERTS_PLANNED_NS : ALERTS_LASTING_NS;
}

/* An alert must be better for this long before the owner hears of it. Each return makes that five times longer. */
static int64_t time_to_hold(const struct md_alert *a)
{
	int64_t hold = ALERTS_LASTING_NS;
	for (uint32_t i = 0; i < a->returns && i < 3 && !a->once; i++)
		hold *= 5;
	return hold;
}

static void post(struct round *r, struct md_alert *a, const struct finding *f)
{
	a->error = f->severity == FINDING_ERROR;
	str_set(&a->cause, f->cause);
	a->by_doctor = f->by_doctor;
	a->unconfirmed = false;
	free(a->text);
	a->text = wording_of_trouble(f);
	changes_add_trouble(&r->changes, a, f, &r->answer->findings);
}

static void open_alert(struct round *r, const char *key, const struct finding *f, const struct sighting *s)
{
	struct md_alert *a = md_alert_find(r->status, key);
	if (!a && r->status->alerts.n == ALERTS_MAX)
		return;

	if (a) {
		a->returns++;
	} else {
		a = LIST_ADD(&r->status->alerts);
		*a = (struct md_alert){ .key = xstrdup(key), .subject = finding_subject(f) };
	}
	a->once = is_told_once(f);
	if (!a->unconfirmed || a->ended_at)
		a->since = s->since;
	a->ended_at = 0;
	post(r, a, f);
}

static void follow_severity(struct round *r, struct md_alert *a, const struct finding *f, const struct sighting *s)
{
	int64_t needed = s->error ? time_to_last(r, f) : time_to_hold(a);
	if (a->once || a->error == s->error || r->now - s->error_since < needed)
		return;

	if (!s->error)
		a->returns++;
	post(r, a, f);
}

static void follow_finding(struct round *r, const char *key, const struct finding *f)
{
	struct md_alert *a = md_alert_find(r->status, key);
	bool is_told = is_open(a) && !a->unconfirmed;
	const struct sighting *s = sight(r, key, f, is_told);

	if (is_told)
		follow_severity(r, a, f, s);
	else if (r->now - s->since >= time_to_last(r, f))
		open_alert(r, key, f, s);
}

/* ---- troubles that are gone ---- */

static bool is_undecided(const struct round *r, const struct md_alert *a)
{
	if (map_has(&r->rooted, a->key) || strs_has(&r->answer->undecided, a->subject))
		return true;

	/* A node that is down reports no fault. Without a finding about its absence, it was drained. */
	return strs_has(&r->absent, a->subject) && finding_code_of(a->cause) != FOUND_DOWN;
}

/* Two nodes may have one name. */
static bool node_exists(const struct store *s, const char *name)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (streq(md_node_name(n), name))
			return true;
	return false;
}

/* Returns why the subject can have no trouble any more, or NULL. */
static const char *departure_of(const struct round *r, const struct md_alert *a)
{
	const char *name = strchr(a->subject, ' ') ? strchr(a->subject, ' ') + 1 : "";
	if (starts_with(a->subject, "node "))
		return node_exists(r->store, name) ? NULL : "the node was removed";
	if (!starts_with(a->subject, "service "))
		return NULL;

	const struct md_service *v = store_by_name(r->store, STORE_SERVICE, name);
	if (!v)
		return "the service was removed";

	bool replicated = md_service_mode_of(&v->spec) == MD_MODE_REPLICATED;
	return replicated && !md_service_wanted(v) && !v->scale ? "the service was scaled to 0" : NULL;
}

/* Returns the age of the success that ends the alert, 0 without one, or -1 if a check that passes is that success. */
static int64_t success_age(const struct round *r, const struct md_alert *a)
{
	enum finding_code code = finding_code_of(a->cause);
	bool about_tasks = streq(strrchr(a->key, '/'), "/" FINDING_TASKS_KEY);
	if (!starts_with(a->subject, "service "))
		return -1;

	LIST_EACH(&r->answer->services, const struct why_service, s) {
		if (!streq(s->name, a->subject + strlen("service ")))
			continue;

		/* These findings need clients or work, so they are also missing after a restart, and while nobody comes. */
		if (why_is_about_work(code))
			return s->work_ns;
		bool about_clients = code == FOUND_CLIENTS || code == FOUND_REQUESTS;
		return about_clients || (about_tasks && s->has_clients) ? s->success_ns : -1;
	}
	return 0;
}

static bool is_confirmed(const struct round *r, const struct md_alert *a, const struct sighting *s)
{
	int64_t age = success_age(r, a);
	return age < 0 || (age && r->now - age > s->seen_at - SLACK_NS);
}

/* While other findings of the subject go on, the owner needs no word that this one cannot be seen. */
static bool has_other_trouble(const struct round *r, const struct md_alert *a)
{
	MAP_FOREACH(&r->worst, e) {
		CLEAN_FREE char *subject = finding_subject(e->value);
		if (streq(subject, a->subject))
			return true;
	}
	return false;
}

static void await_success(struct round *r, struct md_alert *a, const struct sighting *s)
{
	if (r->now - s->seen_at > ALERTS_UNCONFIRMED_NS) {
		a->ended_at = r->now;
		return;
	}
	if (a->unconfirmed || has_other_trouble(r, a))
		return;

	a->unconfirmed = true;
	changes_add_unconfirmed(&r->changes, a);
}

static void follow_absence(struct round *r, struct md_alert *a)
{
	struct sighting *s = MAP_ENSURE(&r->memory->sightings, a->key, struct sighting);
	if (!s->since) /* An earlier leader has seen it until now. */
		*s = (struct sighting){ a->since, r->now, a->error, r->now };
	s->confirmed = s->confirmed || is_confirmed(r, a, s);

	const char *departure = departure_of(r, a);
	int64_t hold = departure ? ALERTS_LASTING_NS : time_to_hold(a);
	if (r->now - s->seen_at < hold || is_undecided(r, a))
		return;
	if (!departure && !s->confirmed) {
		await_success(r, a, s);
		return;
	}

	a->ended_at = r->now;
	a->unconfirmed = false;
	if (!a->once)
		changes_add_end(&r->changes, a, s->seen_at, departure);
}

static void forget(struct round *r)
{
	size_t kept = 0;
	LIST_EACH(&r->status->alerts, struct md_alert, a) {
		if (is_open(a) || r->now - a->ended_at < ALERTS_KEPT_NS)
			r->status->alerts.v[kept++] = *a;
		else
			sch_clear(&md_alert_schema, a);
	}
	r->status->alerts.n = kept;

	MAP_FOREACH(&r->memory->sightings, e) {
		const struct sighting *s = e->value;
		if (r->now - s->seen_at > GAP_NS && !is_open(md_alert_find(r->status, e->key)))
			free(map_del(&r->memory->sightings, e->key));
	}
}

void alerts_step(struct alerts_memory *m, struct md_notices_status *st, const struct store *s,
                 const struct why_answer *a, int64_t now)
{
	struct round r = { m, st, s, a, now };
	sort_findings(&r);
	look_at_nodes(&r, s);

	LIST_EACH(&a->findings, const struct finding, f) {
		CLEAN_FREE char *key = finding_key(f);
		if (map_get(&r.worst, key) == f)
			follow_finding(&r, key, f);
	}
	LIST_EACH(&st->alerts, struct md_alert, alert)
		if (is_open(alert) && !map_has(&r.worst, alert->key))
			follow_absence(&r, alert);

	changes_post(&r.changes, st, now);
	forget(&r);
	map_fini(&r.worst);
	map_fini(&r.rooted);
	strs_clear(&r.absent);
}

bool alerts_concern(const struct alerts_memory *m, const struct md_notices_status *st, const char *subject)
{
	LIST_EACH(&st->alerts, const struct md_alert, a)
		if (is_open(a) && streq(a->subject, subject))
			return true;

	MAP_FOREACH(&m->sightings, e)
		if (starts_with(e->key, subject) && e->key[strlen(subject)] == '/')
			return true;
	return false;
}
