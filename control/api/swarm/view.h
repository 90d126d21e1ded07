/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: JSON of objects whose form in the Engine API differs from their schema. Store in, text out. */
#pragma once

#include "control/model/json.h"
#include "control/manager/store/store.h"

#define VXLAN_ID_OPTION "com.docker.network.driver.overlay.vxlanid_list"

/* status: adds ServiceStatus. defaults: adds the values that the engine fills in for insertDefaults. */
void view_service(struct jw *w, const struct store *s, const struct md_service *sv, bool status, bool defaults);
struct view_counts {
	uint64_t running, desired, completed;
};
struct view_counts view_service_counts(const struct store *s, const struct md_service *sv);
void view_task(struct jw *w, const struct store *s, const struct md_task *t);
void view_cluster(struct jw *w, const struct md_cluster *c, bool tokens);
/* As in /networks. node: lists the containers of this node and the peers; "": none. */
void view_network(struct jw *w, const struct store *s, const struct md_network *n, const char *node, bool verbose);
/* The members that need no store, into the open object. containers writes the value of "Containers"; NULL: null. */
void view_network_members(struct jw *w, const struct md_network *n, void (*containers)(void *arg), void *arg);
/* The members ConfigFrom and ConfigOnly. */
void view_network_config(struct jw *w, const struct md_network_spec *spec);
