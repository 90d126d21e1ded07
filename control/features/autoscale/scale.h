/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the stored number of tasks of an autoscaled service (struct md_scale), and how requests change it.
 * Pure: no state.
 */
#pragma once

#include "base/os/clock.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"
#include "dataplane/state/state.h"

/* Records a decision and its reason. */
void scale_set(struct md_scale *s, uint64_t target, int64_t now, const char *why);
/* Does the service have a struct md_scale if its labels ask for one, with a target that they allow? */
bool scale_follows(const struct md_service *s);
/* Makes it so. */
void scale_follow(struct md_service *s, int64_t now);
/* What wakes the service; DP_WAKE_OFF unless it is autoscaled with a minimum of 0. */
enum dp_wake scale_wake(const struct md_service *svc);
static inline bool scale_asleep(const struct md_service *s)
{
	return s->scale && !s->scale->target && scale_wake(s);
}
/* Wakes a service whose template was changed while it slept, and starts the update that watches its task. */
void scale_try_update(struct md_service *s, int64_t now);
/*
 * One of the next two is called before spec replaces the one of an autoscaled service.
 * This one is for a spec from a stack's file. Its replicas count like a number by hand if they differ from the stored ones.
 */
void scale_by_file(struct md_service *s, const struct md_service_spec *spec, int64_t now, struct str_list *warnings);
/*
 * This one is for a spec that the client has read. The API shows the present number of tasks as its replicas, so clients
 * send that back when they change something else. Any other number was given by hand: for SCALE_HELD there are not fewer
 * tasks, and a warning says so. spec gets the stored replicas back, with which the next file is compared.
 * by_update: the request is no service scale, so the present number means nothing even if nothing else changes.
 */
void scale_by_hand(struct md_service *s, struct md_service_spec *spec, bool by_update, int64_t now,
                   struct str_list *warnings);
#define SCALE_HELD (3600 * NS_PER_SEC)
