/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: words what one round has found, and makes as few notices of it as a reader needs. Pure. */
#pragma once

#include "control/findings/finding.h"
#include "control/model/objects/notices.h"

#define CHANGES_APART 3 /* The changes of more subjects than these make one notice. */

/* Each list has one notice for each subject. */
struct changes {
	struct md_notice_list troubles, unconfirmed, ends;
	struct str_map roots; /* This maps the subject of a trouble that is only harm to its root, or to "". */
};

/* f is the alert's finding, and all has those that it causes. */
void changes_add_trouble(struct changes *c, const struct md_alert *a, const struct finding *f,
                         const struct findings *all);
/* The trouble was last seen at seen_at. departure says that its subject is gone, or is NULL. */
void changes_add_end(struct changes *c, const struct md_alert *a, int64_t seen_at, const char *departure);
void changes_add_unconfirmed(struct changes *c, const struct md_alert *a);
/* Moves the changes into the queue. */
void changes_post(struct changes *c, struct md_notices_status *st, int64_t now);
