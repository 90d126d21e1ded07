/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The note about a service that is no job, and whose tasks have ended with 0 as they are meant to. */
#include "control/why/inquiry.h"

bool why_has_finished(const struct inquiry *q)
{
	return !q->job && q->wanted && q->complete >= q->wanted;
}

void why_tell_finished(struct inquiry *q)
{
	bool again = q->starting.len + q->pending.len;
	struct finding *f =
		why_add(q, FINDING_INFO, "finished", "the program has ended with exit code 0, and %s",
	                again ? "starts again after its restart delay" : "its restart policy leaves it at that");
	finding_mend(f, "nothing, if it is meant to end; a job%s would say so. A server must stay in the foreground",
	             again ? " with mesh.cron" : "");
}
