/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a manager asks all nodes the same question; each answers with records and an end (worker/serve_uv.c). Records
 *       cost no credit: the manager takes each at once.
 */
#pragma once

#include "control/api/api.h"
#include "control/meshd/stream/mux.h"

/* As api_ops.ask_open, for the nodes in store. An argument "@ID TEXT" goes to that node alone, as TEXT. */
struct api_ask *ask_open(uv_loop_t *loop, struct mux *t, const struct store *store, const char *what,
                         const struct str_list *args, const struct api_ask_ops *ops, void *arg);
void ask_close(struct api_ask *a);
