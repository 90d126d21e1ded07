/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses what belongs to no service, and says how settled and how old a finding is. */
#include "control/doctor/pairs.h"
#include "control/manager/store/notices.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

static void take_from_store(struct inquiry *q)
{
	CLEAN_FINDINGS struct findings found = { 0 };
	pairs_find(q->s, NULL, 0, &found);
	LIST_EACH(&found, struct finding, f)
		if (f->peer)
			str_set(&f->text, why_text(q, "%s and %s: %s", f->name, f->peer, f->text));
	FINDERS_EACH(f, of_cluster)
		f->findings->of_cluster(q->s, q->now, &found);

	LIST_EACH(&found, struct finding, f) {
		if (f->severity < FINDING_WARNING || f->told_by_why)
			continue;

		const struct md_node *n = f->kind == WHY_NODE ? store_by_name(q->s, STORE_NODE, f->name) : NULL;
		if (n && md_node_absent(n) && f->code != FOUND_REBOOT)
			f->root = finding_subject(f);
		*LIST_ADD(&q->out->findings) = *f;
		*f = (struct finding){ 0 };
	}
}

/* ---- what needs probes ---- */

static bool is_between_nodes(const struct finding *f)
{
	return FINDING_IS(f, FOUND_TUNNEL, FOUND_CONTROL, FOUND_ENCRYPT, FOUND_MTU) && !streq(f->peer, "");
}

/* The doctor's other warnings are about how a machine is set up, or the nodes report them in each answer. */
bool why_needs_doctor(const struct finding *f)
{
	if (f->severity < FINDING_WARNING || f->kind != WHY_NODE)
		return false;
	if (is_between_nodes(f) || FINDING_IS(f, FOUND_CLOCK, FOUND_SUBNET))
		return true;
	return f->severity == FINDING_ERROR && FINDING_IS(f, FOUND_DRIVER, FOUND_PINS, FOUND_CONFINE, FOUND_CONTROL);
}

static bool is_present(const struct inquiry *q, const char *name)
{
	const struct md_node *n = store_by_name(q->s, STORE_NODE, name);
	return n && !md_node_absent(n) && !n->description.leaving;
}

/* Both nodes of a pair see the same fault, so it belongs to the one whose name comes first. Returns NULL if it is known. */
static struct finding *add_for_pair(struct inquiry *q, enum finding_code code, const char *from, const char *to,
                                    const char *text)
{
	bool in_order = strcmp(from, to) < 0;
	const char *first = in_order ? from : to;
	const char *second = in_order ? to : from;
	if (!is_present(q, from) || !is_present(q, to))
		return NULL;

	LIST_EACH(&q->out->findings, const struct finding, told)
		if (told->code == code && streq(told->name, first) && streq(told->peer, second))
			return NULL;

	struct finding *f =
		finding_add(&q->out->findings, FINDING_ERROR, code, first, NULL, "%s and %s: %s", from, to, text);
	f->peer = xstrdup(second);
	return f;
}

static void take_from_doctor(struct inquiry *q, const struct findings *doctor)
{
	LIST_EACH(doctor, const struct finding, d) {
		if (d->code == FOUND_NODE && d->severity != FINDING_OK)
			strs_addf(&q->out->undecided, "node %s", d->name);
		if (!why_needs_doctor(d) || !is_present(q, d->name))
			continue;

		if (!is_between_nodes(d)) {
			finding_add_reported(&q->out->findings, d->name, d)->by_doctor = true;
			continue;
		}
		struct finding *f = add_for_pair(q, d->code, d->name, d->peer, d->text);
		if (f) {
			f->mend = xstrdup(d->mend);
			f->by_doctor = true;
		}
	}
}

/* The leader has had the doctor's checks run within the last minute if they have found something. */
static void take_from_alerts(struct inquiry *q)
{
	const struct md_notices *notices = notices_get(q->s);
	if (!notices)
		return;

	LIST_EACH(&notices->status.alerts, const struct md_alert, a) {
		const char *name = starts_with(a->subject, "node ") ? a->subject + strlen("node ") : "";
		if (a->ended_at || !a->by_doctor || !is_present(q, name))
			continue;

		struct finding *f = finding_add(&q->out->findings, a->error ? FINDING_ERROR : FINDING_WARNING,
		                                finding_code_of(a->cause), name, "check that again, and get its remedy",
		                                "%s", a->text);
		const char *way = strstr(a->key, "/way/");
		f->peer = way ? xstrdup(way + strlen("/way/")) : NULL;
		finding_evidence(f, "the leader's watch has found this, and may be two minutes behind");
		finding_command(f, "meshctl doctor");
	}
}

static bool has_fault(const struct pair_faults *all, const struct md_node *a, const struct md_node *b)
{
	VEC_EACH(all, const struct pair_fault, f)
		if ((f->node == a && pair_fault_peer(f, b)) || (f->node == b && pair_fault_peer(f, a)))
			return true;
	return false;
}

static void assess_tunnels(struct inquiry *q)
{
	CLEAN_PAIR_FAULTS struct pair_faults silent = pair_faults_of(q->s, DP_PAIR_SILENT);
	LIST_EACH(&q->facts->silences, const struct why_silence, s) {
		const struct md_node *from = store_get(q->s, STORE_NODE, s->from.s);
		const struct md_node *to = store_get(q->s, STORE_NODE, s->to.s);
		if (!from || !to || has_fault(&silent, from, to))
			continue;

		struct finding *f = add_for_pair(q, FOUND_TUNNEL, why_host(q, s->from.s), why_host(q, s->to.s),
		                                 "tasks of the two cannot talk: probes of the tunnel get no answer");
		if (!f)
			continue;

		finding_mend(
			f, "open the tunnel's UDP port %u between the two; the doctor looks for the rule that drops it",
			pairs_port(q->s, from, to));
		finding_command(f, "meshctl doctor");
	}
}

void why_assess_cluster(struct inquiry *q, const struct findings *doctor)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n)
		why_assess_node_briefly(q, n);
	take_from_store(q);

	if (doctor)
		take_from_doctor(q, doctor);
	else
		take_from_alerts(q);
	assess_tunnels(q);
}

/* ---- how settled and how old a finding is ---- */

static bool has_young_task(const struct inquiry *q, const struct why_tasks *tasks)
{
	TASK_EACH(tasks, t)
		if (q->now - t->meta.created_at < WHY_SLOW_START_NS)
			return true;
	return false;
}

static bool is_updating(const struct md_service *v)
{
	return v->update_status && v->update_status->state == MD_UPDATE_UPDATING;
}

void why_mark_unsettled(struct inquiry *q, struct why_answer *out)
{
	if (q->job && (q->running.len || q->starting.len || q->pending.len))
		strs_addf(&out->undecided, "service %s", q->service->spec.name);
	if (q->failed.len)
		return;

	bool under_way = has_young_task(q, &q->starting) || is_updating(q->service);
	LIST_EACH(&q->out->findings, struct finding, f) {
		/* A task that no node takes does not get on by waiting. */
		if (f->harm || FINDING_IS(f, FOUND_PLACEMENT, FOUND_DOWN, FOUND_ADDRESSES, FOUND_DISK))
			continue;

		bool warms_up =
			f->code == FOUND_READY && f->severity == FINDING_WARNING && has_young_task(q, &q->running);
		f->planned = under_way || warms_up;
	}
}

/* Returns the time of the subject's newest open alert that can cause others, or 0. */
static int64_t troubled_since(const struct md_notices_status *st, const char *subject)
{
	int64_t since = 0;
	LIST_EACH(&st->alerts, const struct md_alert, a)
		if (!a->ended_at && streq(a->subject, subject) && a->since > since &&
		    finding_can_be_root(subject, finding_code_of(a->cause)))
			since = a->since;
	return since;
}

void why_date_findings(const struct store *s, struct findings *all)
{
	const struct md_notices *notices = notices_get(s);
	if (!notices)
		return;

	LIST_EACH(all, struct finding, f) {
		if (f->severity < FINDING_WARNING)
			continue;

		CLEAN_FREE char *key = finding_key(f);
		const struct md_alert *a = md_alert_find(&notices->status, key);
		if (a && !a->ended_at)
			f->since = a->since;
		else if (f->root)
			f->since = troubled_since(&notices->status, f->root);
	}
}
