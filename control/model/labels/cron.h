/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the labels of a job that runs by the clock: mesh.cron and those below it.
 * Pure:   the time zone is only a name here.
 * Errors: MESH_E_INVALID; err names the label.
 */
#pragma once

#include "control/model/calendar/cron.h"
#include "control/model/objects/common.h"

#define MD_LABEL_CRON "mesh.cron"
#define MD_CRON_RESTARTS 3 /* of a failed task in one run, unless the restart policy has a limit */

/* What happens at its time while the last run still goes on. */
enum md_overlap : int {
	MD_OVERLAP_SKIP,    /* this time is left out */
	MD_OVERLAP_QUEUE,   /* the next run begins when the last one has ended; several times make one run */
	MD_OVERLAP_REPLACE, /* the last run is stopped */
};
struct md_cron {
	bool timed;  /* it has mesh.cron */
	bool manual; /* it has no times, and runs only when somebody asks */
	struct cron at;
	char zone[65];
	enum md_overlap overlap;
	bool now; /* also runs when it is created or its tasks change */
};

[[nodiscard]] int md_cron_parse(const struct str_map *labels, struct md_cron *out, struct mesh_err *err);
/* Begins a new run of a job, or for one with mesh.cron makes it wait for its time. asked: somebody wants it now. */
void md_job_renew(struct md_service *s, uint64_t iteration, int64_t now, bool asked);
