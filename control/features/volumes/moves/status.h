/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the status of a volume that asks for a standby, as volume ls, why, doctor, deploys and metrics show it. Pure. */
#pragma once

#include "control/features/volumes/moves/standby.h"

/* From STATUS_BLOCKED on, the owner has to act. */
enum status_state {
	STATUS_AUTO,    /* The standby can take over by itself. */
	STATUS_MANUAL,  /* The standby waits for "volume use". */
	STATUS_PENDING, /* The standby's first pass has not ended. */
	STATUS_BLOCKED, /* No standby is possible, or it falls behind, or would not take over as the labels ask. */
	STATUS_FROZEN,  /* The fence has frozen the tasks. */
};
extern const char *const status_names[];

/* The texts are valid during the call that gets it. */
struct volume_status {
	const struct md_volume *volume;
	struct md_standby wish;
	enum status_state state;
	const char *node; /* This names the node with the frozen tasks, or else with the standby. It may be NULL. */
	const char *text;
	const char *stay_behind; /* This lists the folders that its tasks leave behind in a failover. It may be "". */
	const char *mend;        /* The advice is NULL if nothing is to be done. */
};
/* Calls fn for each volume that asks for a standby. */
void status_each(const struct store *s, int64_t now, void (*fn)(void *arg, const struct volume_status *st), void *arg);
/* Warns of the service's volumes that cannot fail over, or may be placed where they cannot. */
void status_warn(const struct store_tx *tx, const struct md_service *next, struct str_list *warnings);
