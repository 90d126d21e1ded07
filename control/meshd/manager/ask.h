/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a manager asks all nodes the same question; each answers with JSON records and an end. */
#ifndef CONTROL_MESHD_MANAGER_ASK_H
#define CONTROL_MESHD_MANAGER_ASK_H

#include "control/meshd/node/meshd.h"

struct api_ask *ask_open(struct manager *mgr, const char *what, const struct str_list *args,
                         const struct api_ask_ops *ops, void *arg);
void ask_close(struct api_ask *a);
/* False: not a stream of ask_open. */
bool ask_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
void asks_node_gone(struct manager *mgr, const char *node);
void asks_manager_gone(struct manager *mgr);

#endif
