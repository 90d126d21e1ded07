/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "meshctl doctor" on one node. On the loop; takes seconds. Calls done once, unless cancelled. */
#pragma once

#include "control/doctor/findings.h"

struct meshd;
struct doctor;

/* r is borrowed. The doctor is freed after the call. */
typedef void (*doctor_done)(void *arg, const struct doctor_report *r);
/*
 * args: "peer=ID ADDRESS DRIVER MANAGER" for each node; MANAGER is its control address, "-" for workers. And
 * "client=NUMBER SOURCE ADDRESS PORT TARGET" for each connection that another node opens to a published port here.
 */
struct doctor *doctor_run(struct meshd *m, const struct str_list *args, doctor_done done, void *arg);
void doctor_cancel(struct doctor *d);

/* ---- doctor_host.c ---- */

/* Adds the faults of how this host is set up to r. */
void checks_of_setup(const struct meshd *m, struct doctor_report *r);
/* Adds the faults that can come with time, such as a full disk. It is cheap, because the leader asks every few seconds. */
void checks_of_state(const struct meshd *m, struct findings *out);
