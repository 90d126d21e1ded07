/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a feature adds to "meshctl why" and "meshctl doctor". Any hook may be NULL. Pure. */
#pragma once

#include "control/findings/finding.h"
#include "control/manager/feature/feature.h"

struct inquiry;
struct planner;
struct why_subject;

struct feature_findings {
	/* These add to an answer of why (control/why/inquiry.h): before the services, after them, and for each. */
	void (*of_stack)(struct inquiry *q, const char *stack);
	void (*of_subject)(struct inquiry *q, const struct why_subject *subject);
	void (*of_service)(struct inquiry *q);
	/* It is also asked about a service whose tasks have ended. */
	void (*of_data)(struct inquiry *q);
	/* Does a task lack a listener that the feature needs? starting may be NULL. True: it has added a finding. */
	bool (*of_listeners)(struct inquiry *q, const struct md_task *starting);
	/* These add lines about the service's traffic. The first returns the number of its ways in. */
	size_t (*tell_ways_in)(struct inquiry *q);
	void (*tell_ways_out)(struct inquiry *q);
	/* Removes what a read-only user must not see. */
	void (*hide)(struct finding *f);

	/* These add to the doctor's findings, and to the connections that it opens (control/doctor/planner.h). */
	void (*of_cluster)(const struct store *s, int64_t now, struct findings *out);
	void (*plan)(struct planner *pl);

	/*
	 * The rule that has dropped a packet, and the one that forbids a call now; NULL: none. The caller frees it. own is the
	 * called service, or for the reason "allow_to" the calling one. own and net may be NULL.
	 */
	char *(*denying_rule)(const struct store *s, const char *reason, const struct md_service *own,
	                      const struct md_network *net);
	char *(*forbidding_rule)(const struct store *s, const struct md_service *from, const struct md_service *to,
	                         uint32_t port);
};

#define FINDERS_EACH(f, hook)                                                                                          \
	FEATURE_EACH(f, findings)                                                                                      \
		if (f->findings->hook)
/* The first result of a hook that is not zero. */
#define FINDERS_FIRST(hook, ...)                                                                                       \
	({                                                                                                             \
		typeof(features[0]->findings->hook(__VA_ARGS__)) first_ = 0;                                           \
		FINDERS_EACH(f_, hook)                                                                                 \
			if ((first_ = f_->findings->hook(__VA_ARGS__)))                                                \
				break;                                                                                 \
		first_;                                                                                                \
	})
