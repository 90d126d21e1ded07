/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: logs of tasks on any node. */
#ifndef CONTROL_MESHD_MANAGER_LOGS_H
#define CONTROL_MESHD_MANAGER_LOGS_H

#include "control/meshd/node/meshd.h"

struct api_logs *logs_open(struct manager *mgr, const char *const *tasks, size_t n, const struct agent_log_opts *o,
                           const struct api_logs_ops *ops, void *arg);
void logs_resume(struct api_logs *l);
void logs_close(struct api_logs *l);
/* A frame of a node. False: logs_open has not opened that stream to the node. */
bool logs_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
void logs_node_gone(struct manager *mgr, const char *node);
/* Ends all readings; called when the manager role closes. */
void logs_manager_gone(struct manager *mgr);
/* The agent's side: serves logs calls of one connection. Later frames of a call's stream go to logserve_frame. */
struct logserve;
struct logserve *logserve_new(struct agent *a, struct net_conn *c);
void logserve_call(struct logserve *ls, uint32_t stream, const struct wire_call *call);
void logserve_frame(struct logserve *ls, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
void logserve_drain(struct logserve *ls);
void logserve_free(struct logserve *ls);

#endif
