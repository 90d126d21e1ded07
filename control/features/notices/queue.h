/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the notices that wait for the cluster's webhook, and the body of each. Pure. */
#pragma once

#include "base/core/buf.h"
#include "control/model/objects/notices.h"

/* Appends a copy. A full queue gives up its oldest notice but one, because the first may be on its way. */
void queue_add(struct md_notices_status *st, const struct md_notice *n);
/* Appends the notices of the inbox that the queue has not got yet. */
void queue_take(struct md_notices_status *st, const struct md_notice_list *inbox);
/* Takes the result of an attempt to post the first notice, as feature_jobs.posted gets it. */
void queue_posted(struct md_notices_status *st, const char *error, bool last);
/* Returns the JSON of the first notice. cluster is the swarm's name. The caller frees it. */
char *queue_body(const struct md_notices_status *st, const char *cluster);
/* Returns the header that gives ntfy the priority of the first notice. The caller frees it. */
char *queue_header(const struct md_notices_status *st);
