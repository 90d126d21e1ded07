/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: says whether the leader gets its steps into the log. Times are those of turns_now. Pure. */
#pragma once

#include "control/findings/finding.h"

/* It starts zeroed. */
struct commits {
	bool waits; /* A step was proposed, and none has been committed since. */
	int64_t since;
	struct mesh_err refusal; /* It is the last one. Its code is 0 if there was none. */
};

void commits_proposed(struct commits *c, int64_t now);
/* A step was committed, or had nothing to write. */
void commits_succeeded(struct commits *c);
/* Returns true unless the step before was refused with the same status. err may be NULL. */
bool commits_refused(struct commits *c, int status, const struct mesh_err *err);
/* Has no step got through for a long time? */
bool commits_are_stuck(const struct commits *c, int64_t now);
/* oversized: the names of the services that the steps leave out. out may have the finding about this node's disk already. */
void commits_check(const struct commits *c, const struct str_list *oversized, int64_t now, struct findings *out);
