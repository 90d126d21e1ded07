/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about tasks that are ejected, or get less than their share. */
#include "control/features/balance/leader.h"
#include "control/features/balance/weights.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/manager/store/availability.h"

#define TOLD_MAX 3 /* tasks of one service */

static void tell_fault(struct inquiry *q, const struct md_task *t, const struct dp_port_state *p, bool ejected)
{
	const char *result = "and keeps its clients, because too few other tasks answer";
	if (ejected)
		result = "so it is ejected there: the other tasks get its new connections";
	else if (p->fault == DP_PORT_STALLED && balance_has_affinity(q->s, q->service))
		result = "and keeps its clients for ten seconds, because they have affinity";
	bool standby = ejected && p->fault == DP_PORT_NEVER_OPENED;
	struct finding *f =
		why_add(q, standby ? FINDING_INFO : FINDING_WARNING, ejected ? FOUND_EJECTED : FOUND_UNANSWERED,
	                "%s %s at port %u, %s", why_task_name(q, t), dp_port_fault_text(p->fault), p->port, result);

	why_show_log(q, f, t);
	if (!ejected && dp_port_refuses(p->fault))
		finding_mend(f, "half of the tasks at most are ejected: let more of them listen, or give standbys a "
		                "service of their own");
	else if (!ejected)
		finding_mend(f, "see whether the tasks are overloaded, or wait for something that they share");
	else if (standby)
		finding_mend(f, "nothing, if it is a standby: it gets clients once it listens");
	else
		finding_mend(f,
		             "it gets clients again once it accepts. To replace it now: meshctl service restart %s. A "
		             "health check would do that by itself",
		             t->slot ? why_text(q, "%s.%llu", q->service->spec.name, (unsigned long long)t->slot)
		                     : t->meta.id);
}

/* During an update, a task of another spec may have a port that this one is not meant to open. */
static bool another_answers(const struct inquiry *q, const struct md_task *t, const struct dp_port_state *p)
{
	TASK_EACH(&q->running, other) {
		if (md_status_answers(&other->status, p->port) &&
		    (p->fault != DP_PORT_NEVER_OPENED || sch_equal(&md_task_spec_schema, &other->spec, &t->spec)))
			return true;
	}
	return false;
}

/* One member answers there, and the others only at other ports. */
static bool is_port_of_leader(const struct inquiry *q, const struct md_task *t, const struct dp_port_state *p)
{
	size_t answering = 0;
	TASK_EACH(&q->running, other)
		answering += md_status_answers(&other->status, p->port);
	return answering == 1 && member_lacks_port(t, p);
}

static bool tell_faults(struct inquiry *q, const struct md_task *t)
{
	LIST_EACH(&t->ejected, const struct dp_port_state, p)
		if (!is_port_of_leader(q, t, p)) {
			tell_fault(q, t, p, true);
			return true;
		}

	LIST_EACH(&t->status.faults, const struct dp_port_state, p) {
		bool fails = dp_port_refuses(p->fault) ? another_answers(q, t, p) : !dp_port_accepts(p->fault);
		if (fails && !is_port_of_leader(q, t, p)) {
			tell_fault(q, t, p, false);
			return true;
		}
	}
	return false;
}

static bool tell_weight(struct inquiry *q, const struct md_task *t)
{
	if (!t->weight || t->weight > WEIGHT_ORDINARY / 2)
		return false;
	finding_mend(why_add(q, FINDING_INFO, FOUND_WEIGHT,
	                     "%s gets %u%% of an ordinary share of new connections: it has more open ones than the "
	                     "other tasks, or keeps them longer",
	                     why_task_name(q, t), t->weight),
	             "if that lasts, see whether the task or its node is slow");
	return true;
}

static void of_service(struct inquiry *q)
{
	size_t told = 0;
	for (size_t i = 0; i < q->running.len && told < TOLD_MAX; i++)
		told += tell_faults(q, q->running.data[i]) || tell_weight(q, q->running.data[i]);
}

const struct feature_findings balance_findings = { .of_service = of_service };
