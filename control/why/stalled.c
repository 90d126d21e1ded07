/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the requests that have no answer yet. A proxy reports only those that have ended, so the tasks' sockets tell. */
#include <sys/param.h>

#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

#define REQUESTS_MIN 3
#define LONG_POLL_NS (60 * NS_PER_SEC)

/* A second port may take data that needs no answer, such as logs. */
static bool has_one_port(const struct why_task *facts)
{
	LIST_EACH(&facts->sockets, const struct why_socket, s)
		if (s->port != facts->sockets.v[0].port)
			return false;
	return true;
}

static bool seems_to_hang(const struct inquiry *q, const struct why_task *facts)
{
	const struct str_map *labels = &q->service->spec.labels;

	/* Only a proxy shows that no other request succeeds. The tasks of a pod see each other's sockets. */
	if (!md_is_proxied(labels) || md_pod_name(labels))
		return false;
	if (!has_one_port(facts) || facts->stalled_ns <= LONG_POLL_NS)
		return false;

	int64_t success_ns = why_success_age(q);
	return !success_ns || success_ns > LONG_POLL_NS;
}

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
	if (!worst || count < REQUESTS_MIN || why_has_harm(q))
		return;

	const struct why_task *facts = why_facts_of(q, worst);
	bool hangs = seems_to_hang(q, facts);
	if (!hangs && why_is_explained(q))
		return;

	int severity = hangs ? FINDING_ERROR : FINDING_INFO;
	const char *receiver = md_pod_name(&q->service->spec.labels) ? "its pod" : "the program";

	struct finding *f =
		why_add(q, severity, FOUND_REQUESTS, "requests have reached %s, and have no answer yet", receiver);
	f->harm = hangs;
	finding_evidence(f, "%llu connections have one; the oldest came %s ago, to %s", count,
	                 why_span(q, facts->stalled_ns), why_task_name(q, worst));
	finding_mend(
		f,
		"unless they are long polls or need no answer, the program hangs or is slow: find what it waits for");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}
