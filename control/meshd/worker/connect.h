/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the real connections of "meshctl doctor" on one node (control/doctor/orders.h). On the loop.
 * Life: its listeners stay after its own results are sent, because other nodes may not be done. The manager ends the
 *       question when all are, and the caller then calls connector_close.
 */
#pragma once

#include "control/doctor/orders.h"

struct meshd;
struct connector;

/* news is borrowed. Called from the loop; it must not close the connector. */
typedef void (*connector_fn)(void *arg, const struct doctor_news *news);
struct connector *connector_start(struct meshd *m, const struct str_list *orders, connector_fn fn, void *arg);
/* No call of fn follows. */
void connector_close(struct connector *c);
