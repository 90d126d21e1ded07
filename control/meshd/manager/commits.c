/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/manager/commits.h"

#include "base/core/mem.h"
#include "base/os/clock.h"

constexpr int64_t STUCK_NS = 10 * NS_PER_SEC;

void commits_proposed(struct commits *c, int64_t now)
{
	if (!c->waits)
		*c = (struct commits){ .waits = true, .since = now };
}

void commits_succeeded(struct commits *c)
{
	c->waits = false;
}

bool commits_refused(struct commits *c, int status, const struct mesh_err *err)
{
	bool is_news = c->refusal.code != status;
	c->refusal = MESH_ERR(status, "%s", mesh_err_text(err, status));
	return is_news;
}

bool commits_are_stuck(const struct commits *c, int64_t now)
{
	return c->waits && now - c->since >= STUCK_NS;
}

static bool has_full_disk(const struct findings *all)
{
	LIST_EACH(all, const struct finding, f)
		if (f->code == FOUND_DISK && f->severity == FINDING_ERROR)
			return true;
	return false;
}

void commits_check(const struct commits *c, const struct str_list *oversized, int64_t now, struct findings *out)
{
	if (commits_are_stuck(c, now) && !has_full_disk(out)) {
		struct finding *f =
			finding_add(out, FINDING_ERROR, FOUND_LOG, NULL,
		                    "check the disks of the managers, and read the log of meshd there",
		                    "this leader cannot commit its changes, so no task is started or replaced: %s",
		                    c->refusal.code ? c->refusal.msg : "the write does not end");
		f->item = xstrdup("commit");
	}

	for (size_t i = 0; i < oversized->n; i++) {
		struct finding *f = finding_add(out, FINDING_ERROR, FOUND_LOG, NULL,
		                                "remove that service, and create it with a smaller spec",
		                                "this leader cannot commit the changes of service %s, so it gets no "
		                                "new task: they exceed an entry "
		                                "of the Raft log",
		                                oversized->v[i]);
		f->item = xasprintf("service %s", oversized->v[i]);
	}
}
