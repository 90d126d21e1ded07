/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the history of events, and the clients of /events. */
#pragma once

#include "control/manager/store/store.h"

struct api;
struct events *events_new(struct api *a);
void events_free(struct events *e);
/* Returns the number of clients that wait for events. */
size_t events_listeners(const struct events *e);
/* Adds an event to /events. attrs is borrowed. scope: "swarm" or "local". */
void api_event(struct api *a, const char *scope, const char *type, const char *action, const char *id,
               const struct str_map *attrs);
/* Adds an event for a change in the store. A store_watch_fn; api is the struct api. */
void api_on_store_event(void *api, const struct store_event *ev);
/* After the event of a node that has become DOWN: says which services wait for it. */
void api_on_node_down(struct api *a, const struct store *s, const struct md_node *n);
/* After each event of the store: says which services its command has made more open. */
void api_on_openings(struct api *a, const struct store *s, const struct store_event *ev);
