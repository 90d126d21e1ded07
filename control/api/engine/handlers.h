/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the routes of containers, execs, networks and volumes. */
#pragma once

#include "control/api/common/handler.h"

api_handler api_network_list, api_network_inspect, api_network_create, api_network_remove, api_network_prune,
	api_network_connect, api_network_disconnect;
api_handler api_container_list, api_container_inspect, api_container_inspect_link, api_container_logs,
	api_container_top, api_container_stats, api_container_kill, api_container_stop, api_container_start,
	api_container_restart, api_container_remove, api_container_wait, api_container_create, api_container_rename,
	api_container_resize, api_container_archive, api_container_archive_put, api_container_export,
	api_container_changes, api_container_attach, api_container_attach_ws, api_container_connect,
	api_container_prune, api_container_pause, api_container_unpause, api_container_update;
api_handler api_exec_create, api_exec_start, api_exec_resize, api_exec_inspect;
api_handler api_volume_list, api_volume_inspect, api_volume_create, api_volume_remove, api_volume_prune;

/* ---- exec.c: state that outlives a request ---- */

struct execs *execs_new(void);
void execs_free(struct execs *e);
/* Remembers that an exec is on another node; requests about it are forwarded there. */
void execs_elsewhere(struct execs *all, const char *id, const char *node, const char *stack);

/* ---- forward.c: containers of other nodes, on a manager ---- */

api_handler api_volume_inspect_anywhere, api_volume_remove_anywhere; /* under /_mesh/ */

/* Sends r to the API of another node, under path (not escaped), and answers with the reply. */
void forward_to(struct req *r, const char *node, const char *path);
/* If r's first argument names a container of another node, that node answers. False: it does not. */
bool forward_container(struct req *r);
