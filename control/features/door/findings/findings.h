/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the hooks for door_findings in routes.c. Pure. */
#pragma once

#include "control/why/inquiry.h"

void why_assess_certificates(struct inquiry *q);
void why_assess_roots(struct inquiry *q);
bool why_assess_http_ports(struct inquiry *q, const struct md_task *starting);
void why_assess_internal(struct inquiry *q);
bool why_assess_internal_ports(struct inquiry *q, const struct md_task *t);
void why_tell_internal(struct inquiry *q);
void planner_names(struct planner *pl);
void why_assess_requests(struct inquiry *q);
void why_tell_callers(struct inquiry *q);
