/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the real connections have shown of each service, for "meshctl why". Pure. */
#pragma once

#include "base/core/map.h"
#include "control/doctor/findings.h"

struct doctor_checked {
	struct findings failed;
	struct str_list passed;  /* "published port 8080/tcp: 5 connections" */
	struct str_list untried; /* "published ports: it may sleep, ..." */
};

struct doctor_plan;
/* Fills out: service id -> struct doctor_checked. The other arguments are those of doctor_plan_find. */
void doctor_checked_make(const struct doctor_plan *p, const struct doctor_node *nodes, size_t n, uint32_t port,
                         struct map *out);
void doctor_checked_fini(struct map *all);
