/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the stored number of tasks of an autoscaled service (struct md_scale), and how requests change it.
 * Pure: no state.
 */
#pragma once

#include "control/model/labels.h"

/* The level of the store that has struct md_scale. */
#define SCALE_LEVEL 3

/* Records a decision and its reason. */
void scale_set(struct md_scale *s, uint64_t target, int64_t now, const char *why);
/* Does the service have a struct md_scale if its labels ask for one, with a target that they allow? */
bool scale_follows(const struct md_service *s);
/* Makes it so. */
void scale_follow(struct md_service *s, int64_t now);
/*
 * Before spec replaces the one of an autoscaled service. The API shows the present number of tasks as its replicas, so
 * clients send that back when they change something else. Any other number was given by hand: for SCALE_HELD there are
 * not fewer tasks, and a warning says so.
 */
void scale_by_hand(struct md_service *s, struct md_service_spec *spec, int64_t now, struct str_list *warnings);
#define SCALE_HELD (3600 * NS_PER_SEC)
