/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs standalone containers again as their restart policies say (restart.h). One timer serves all. */
#pragma once

struct agent;
struct atask;

void again_open(struct agent *a);
void again_close(struct agent *a);
/* t has ended: schedules its next run if its policy has one. */
void again_ended(struct atask *t);
/* After a restart of meshd: schedules containers that had ended before and are to run again. */
void again_resume(struct agent *a);
/* A user stops t: no restart policy runs it again until a user starts it or, with "always", meshd restarts. */
void again_cancel(struct atask *t);
