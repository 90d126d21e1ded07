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
	if (!worst || count < REQUESTS_MIN || why_is_explained(q))
		return;

	/* Only a proxy shows that no other request succeeds. The tasks of a pod see each other's sockets. */
	const struct str_map *labels = &q->service->spec.labels;
	int64_t age = MAX(why_facts_of(q, worst)->stalled_ns, 0), success = why_success_age(q);
	bool in_pod = md_pod_name(labels);
	bool hangs = md_is_proxied(labels) && !in_pod && has_one_port(why_facts_of(q, worst)) && age > LONG_POLL_NS &&
	             (!success || success > LONG_POLL_NS);
	struct finding *f =
		why_add(q, hangs ? FINDING_WARNING : FINDING_INFO, FOUND_REQUESTS,
	                "requests have reached %s, and have no answer yet", in_pod ? "its pod" : "the program");
	finding_evidence(f, "%llu connections have one; the oldest came %s ago, to %s", count, why_span(q, age),
	                 why_task_name(q, worst));
	finding_mend(
		f,
		"unless they are long polls or need no answer, the program hangs or is slow: find what it waits for");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}
