/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what "meshctl doctor" finds in the store about volumes: tasks that wait for one, data that no task sees, and data
 *       that does not move. Pure.
 */
#pragma once

#include "control/doctor/findings.h"
#include "control/manager/store/store.h"

void doctor_volumes_find(const struct store *s, int64_t now, struct doctor_findings *out);
