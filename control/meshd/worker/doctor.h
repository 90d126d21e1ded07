/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "meshctl doctor" on one node. On the loop; takes seconds. Calls done once, unless cancelled. */
#pragma once

#include "control/doctor/findings.h"
#include "control/doctor/firewall.h"

struct meshd;
struct doctor;

/* r is borrowed. The doctor is freed after the call. */
typedef void (*doctor_done)(void *arg, const struct doctor_report *r);
/*
 * args: "peer=ID ADDRESS DRIVER MANAGER" for each node; MANAGER is its control address, "-" for workers. And those of
 * check_client.
 */
struct doctor *doctor_run(struct meshd *m, const struct str_list *args, doctor_done done, void *arg);
void doctor_cancel(struct doctor *d);

/* doctor_host.c: adds the problems of this host to r. ruleset: output of nft -j, NULL if unknown. */
void checks_run(const struct meshd *m, const json_t *ruleset, struct doctor_report *r);
/* arg: "client=NUMBER SOURCE ADDRESS PORT TARGET". Adds the rule that keeps this client from a published port to r. */
void check_client(const struct meshd *m, const json_t *ruleset, const char *arg, struct doctor_report *r);
