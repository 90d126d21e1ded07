/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  which objects the data plane needs, built from the store's: their keys, content and network. Pure.
 * Keys:  "<letter>/<id>" or "<letter>/<id>/<network>". The core has "N/<node>", "n/<network>", "s/<service>/<network>",
 *        "e/<task>/<network>" and, for a former address, "f/<task>/<network>". Features add kinds.
 *        With the id of a node in place of a network, the object goes to that node alone.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/wire/wire.h"

#define WORLD_KEY_MAX (2 + MESH_ID_LEN + 1 + MESH_ID_LEN + 1)

void world_key(char out[WORLD_KEY_MAX], char kind, const char *id, const char *network);
/* The network of a key, or "" if all nodes get its object. Borrowed from key. */
const char *world_key_network(const char *key);
/* Fills the deletion of a key's object. */
void world_removal(const char *key, void *out);

/* The state of a task's node, as the dispatcher sees it. */
enum world_node {
	WORLD_NODE_UP,
	WORLD_NODE_SUSPECT, /* its tasks get no new connections */
	WORLD_NODE_AWAY,    /* those that were replaced also lose their open ones */
	WORLD_NODE_DOWN,    /* all do */
};

/* A list of changes in a message. */
struct world_list {
	const struct schema *schema; /* of a change */
	void *(*append)(struct wire_assign *message);
	size_t weight; /* a change fills a message as so many of the data plane do */
};
extern const struct world_list world_dataplane; /* of struct dp_change */

struct world_ref {
	char id[MESH_ID_LEN + 1];
	const char *network;
	enum world_node node_state;
};
struct world_kind {
	char letter;
	unsigned level; /* A node of a lower one would refuse the whole message. 0: all know the kind. */
	const struct world_list *list;
	/* Makes a zeroed change name the object, and be its deletion if del is set. */
	void (*name)(const struct world_ref *ref, bool del, void *change);
	/* Fills in the rest of a change that names the object; false when there is none. */
	bool (*fill)(const struct store *s, const struct world_ref *ref, void *change);
};
const struct world_kind *world_kind_of(const char *key);
/* These are world_kind.name for services and endpoints. */
void world_name_service(const struct world_ref *ref, bool del, void *change);
void world_name_endpoint(const struct world_ref *ref, bool del, void *change);

/*
 * Builds a key's object, as every node that may see it should have it; false when there is none. out must be zeroed.
 * node_state: of the node of an endpoint or a former address.
 */
bool world_object(const struct store *s, const char *key, enum world_node node_state, void *out);
/* Does the node of t need the networks of t? */
bool world_task_holds_networks(const struct md_task *t);
/* A service as nodes get it for a network; NULL: it is not there. Free it with sch_free. */
struct dp_service *world_service_on(const struct store *s, const struct md_service *svc, const struct md_network *net);
bool world_any_network(const struct store *s, const struct md_service *svc,
                       bool (*is)(const struct md_network_spec *n));
