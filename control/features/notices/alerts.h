/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decides what the owner is told, from the answers of why about the cluster (docs/internals/diagnosis.md). Pure.
 *
 *   a warning or error has lasted a minute      -> an alert, and a notice
 *   it has become an error, or a warning again  -> a notice
 *   it has been gone for a minute               -> a notice of its end; after each return it must be gone for longer
 *   only clients show it, and none has succeeded -> it stays open as unconfirmed, and a notice says so
 */
#pragma once

#include "base/os/clock.h"
#include "control/model/objects/notices.h"
#include "control/why/why.h"

#define ALERTS_ROUND_NS (20 * NS_PER_SEC)   /* The leader looks this often. */
#define ALERTS_LASTING_NS (55 * NS_PER_SEC) /* Four rounds span this time, although their answers take varying times. */
#define ALERTS_PLANNED_NS (600 * NS_PER_SEC)   /* A finding that an update or a reboot may explain must last so long. */
#define ALERTS_KEPT_NS (6 * 3600 * NS_PER_SEC) /* A trouble that comes back within this time flaps. */
#define ALERTS_UNCONFIRMED_NS (7 * 86400 * NS_PER_SEC) /* An alert waits so long for a success. */
#define ALERTS_MAX 500

/* A leader remembers this between rounds. A new one begins with none of it. */
struct alerts_memory {
	struct map sightings; /* This maps a finding_key to its struct sighting. */
	int64_t rebooted_at;  /* A round has last seen a planned reboot at this time. */
};
void alerts_memory_fini(struct alerts_memory *m);

/* Takes one round's answer. It changes the alerts of st, and adds notices to its queue. */
void alerts_step(struct alerts_memory *m, struct md_notices_status *st, const struct store *s,
                 const struct why_answer *a, int64_t now);
/* Returns whether the subject has an open alert, or a finding that may become one. */
bool alerts_concern(const struct alerts_memory *m, const struct md_notices_status *st, const char *subject);
