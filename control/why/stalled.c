/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses what waits in the tasks' sockets: data that a program has not read, and requests without an answer yet. */
#include "control/model/labels/pod.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

static const char *receiver_of(const struct inquiry *q)
{
	return md_pod_name(&q->service->spec.labels) ? "its pod" : "the program";
}

/* The node has left out the ports at which a connection that is still open got an answer. */
static bool has_answered_since(const struct inquiry *q, const struct md_task *t, const struct why_unread *u)
{
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		if (u->udp || why_outcomes_task(q, o) != t)
			continue;

		LIST_EACH(&o->of.ports, const struct outcome_port, p)
			if (p->port == u->port && p->served_ms && outcome_age_ns(&o->of, p->served_ms) < u->waited_ns)
				return true;
	}
	return false;
}

static void tell_unread(struct inquiry *q, const struct md_task *t, const struct why_unread *u)
{
	struct finding *f = why_add(q, FINDING_ERROR, FOUND_CLIENTS,
	                            "its clients fail: %s does not read what they send to port %u/%s", receiver_of(q),
	                            u->port, u->udp ? "udp" : "tcp");
	f->harm = true;
	finding_evidence(f, "%s have waited unread for %s or longer in %s", u->udp ? "datagrams" : "bytes",
	                 why_span(q, u->waited_ns), why_task_name(q, t));
	finding_mend(f, "the cause is not known; the log may say what the program does");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}

void why_assess_unread(struct inquiry *q)
{
	/* An ejected task gets no clients, and has a finding with a remedy. */
	if (why_has_harm(q) || WHY_HAS(q, FINDING_WARNING, FOUND_EJECTED))
		return;

	LIST_EACH(&q->facts->unread, const struct why_unread, u)
		TASK_EACH(&q->running, t) {
			if (strcmp(u->task.s, t->meta.id) != 0 || !ID_EQ(u->node, t->node))
				continue;

			/* A task that is not ready gets no clients, and may leave the last ones waiting. */
			if (u->waited_ns >= WHY_UNREAD_NS && why_is_ready(q, t) && !has_answered_since(q, t, u)) {
				tell_unread(q, t, u);
				return;
			}
		}
}

/* A request that the program has read may be a long poll, so this is never an alarm. */
void why_assess_stalled(struct inquiry *q)
{
	const struct md_task *worst = NULL;
	unsigned long long count = 0;

	TASK_EACH(&q->running, t) {
		const struct why_task *facts = why_facts_of(q, t);
		count += facts->stalled;
		if (facts->stalled && (!worst || facts->stalled_ns > why_facts_of(q, worst)->stalled_ns))
			worst = t;
	}
	if (!worst || count < WHY_FAILURES_MIN)
		return;

	int64_t oldest_ns = why_facts_of(q, worst)->stalled_ns;
	q->failure_ns = why_newer(q->failure_ns, oldest_ns);
	if (why_is_explained(q))
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_REQUESTS, "requests have reached %s, and have no answer yet",
	                            receiver_of(q));
	finding_evidence(f, "%llu connections have one; the oldest came %s ago, to %s", count, why_span(q, oldest_ns),
	                 why_task_name(q, worst));
	finding_mend(
		f,
		"unless they are long polls or need no answer, the program hangs or is slow: find what it waits for");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}
