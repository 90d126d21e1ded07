/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   chooses nodes for tasks. Records what the tasks on each node take, and keeps sets of nodes: those that match
 *         a placement, those with each number of tasks. So placing a task handles 64 nodes a step, and examines a full
 *         node only once a batch.
 * Idempotent: sched_task_put records what a task takes now; repeating it changes nothing. So it serves both the store's
 *         events and changes that are not committed yet.
 * Rules:  filters (ready, resources, constraints, platform, host ports, replicas per node, mesh.allow.*, disk), then
 *         placement preferences (the branch with the fewest tasks of the service), then the strategy of the service label
 *         mesh.strategy: spread (default: fewest tasks of this service, then fewest tasks), binpack (the
 *         fullest node with room), random. Nodes where five tasks of the service failed within five minutes come last.
 * Pure:   time and randomness are parameters. Deterministic: ties go to the branch whose value sorts first, then to the
 *         node that was put first.
 */
#pragma once

#include "control/model/objects/common.h"

struct sched;
struct sched *sched_new(struct mesh_rng *rng);
void sched_free(struct sched *s);

/*
 * Returns the name of the service that publishes a port (protocol << 16 | port) on every node, or NULL. Such ports are
 * taken for host-mode ports too. Without this function only other tasks and the node's listeners count.
 */
typedef const char *(*sched_publisher_fn)(void *arg, uint32_t port);
void sched_published_by(struct sched *s, sched_publisher_fn who, void *arg);

/* The network of an id, or NULL. Without this function no network needs anything of a node. */
typedef const struct md_network *(*sched_network_fn)(void *arg, const char *id);
void sched_networks_by(struct sched *s, sched_network_fn find, void *arg);

/* Has the node addresses for a task on macvlan or ipvlan networks? why may be NULL. Without this function it has. */
typedef bool (*sched_room_fn)(void *arg, const struct md_task *t, const struct md_node *node, struct mesh_err *why);
void sched_addresses_by(struct sched *s, sched_room_fn has_room, void *arg);

/* The volume of a name, or NULL. Without this function only the drivers that mounts name count. */
typedef const struct md_volume *(*sched_volume_fn)(void *arg, const char *name);
void sched_volumes_by(struct sched *s, sched_volume_fn find, void *arg);

/* Copies what it needs. */
void sched_node_put(struct sched *s, const struct md_node *node);
void sched_node_del(struct sched *s, const char *id);
/* The copy (without certificates), or NULL. Valid until the next put or del of this node. */
const struct md_node *sched_node(const struct sched *s, const char *id);
/* All nodes in the order they were first put; NULL for removed ones. i < sched_node_slots. */
size_t sched_node_slots(const struct sched *s);
const struct md_node *sched_node_at(const struct sched *s, size_t i);

/*
 * Does the node enforce policies (mesh.allow.*, mesh.default)? Not with the nft driver, nor before it runs. Tasks with
 * a policy go to no other node. sched_network_put: whether all tasks of a network have one.
 */
bool sched_enforces_policy(const struct md_node *node);
void sched_network_put(struct sched *s, const char *id, bool needs_policy);
/*
 * Has the node said that it cannot encrypt? That it cannot encrypt t's networks, or enforce its policy? Both are false
 * while its data plane starts. labels: those that t's service has now.
 */
bool sched_cannot_encrypt(const struct md_node *node);
bool sched_cannot_serve(const struct sched *s, const struct md_node *node, const struct md_task *t,
                        const struct str_map *labels);

/*
 * A node whose disk is nearly full takes tasks of services only while last resort is on, and one whose disk is full takes
 * none. A node that is cut off from another because it can encrypt no longer is a last resort for tasks with networks or
 * ports. No batch may be in use when it is switched.
 */
void sched_last_resort(struct sched *s, bool on);
/* Does any node take tasks only as a last resort? */
bool sched_has_last_resort(const struct sched *s);

void sched_task_put(struct sched *s, const struct md_task *t);
void sched_task_del(struct sched *s, const char *id);
/* A task of this service failed on this node at this time (ns). */
void sched_failed(struct sched *s, const char *service, const char *node, int64_t when);
void sched_service_del(struct sched *s, const char *service);
/* How many wanted tasks of the service the node has. */
uint32_t sched_count(const struct sched *s, const char *service, const char *node);

enum sched_filter {
	SCHED_OK,
	SCHED_NOT_READY,
	SCHED_RESOURCES,
	SCHED_CONSTRAINT,
	SCHED_PLATFORM,
	SCHED_HOST_PORT,
	SCHED_ENCRYPTION,
	SCHED_MAX_REPLICAS,
	SCHED_POLICY,
	SCHED_LAN,
	SCHED_ADDRESSES,
	SCHED_PLUGIN,
	SCHED_PLUGIN_VOLUME,
	SCHED_DISK,
	SCHED_FILTER_MAX
};

/* For placing tasks of the same spec one after the other. like is borrowed until the batch is freed. */
struct sched_batch;
struct sched_batch *sched_batch_new(struct sched *s, const struct md_task *like, int64_t now);
/* The batch is spread as if the tasks of this other service were its own. */
void sched_batch_avoid(struct sched_batch *b, const char *service);
void sched_batch_free(struct sched_batch *b);
/*
 * Sets t->node and t->generic and records the task; false when no node can take it. While a batch is in use, only these
 * calls may change s.
 */
bool sched_place(struct sched_batch *b, struct md_task *t);
/* For a task whose node is given: checks whether it can run there, sets t->generic and records it. */
enum sched_filter sched_confirm(struct sched *s, struct md_task *t);
/* Does a filter refuse the task on its given node? This records nothing. */
bool sched_refuses(struct sched *s, const struct md_task *t);

#define SCHED_TEXT_MAX 256
/*
 * Why no node fits. text like the engine's: "no suitable node (insufficient resources on 3 nodes)"; detail names the
 * constraint or resource, "" if there is nothing to add.
 */
enum cause sched_explain(struct sched *s, const struct md_task *t, char text[SCHED_TEXT_MAX],
                         char detail[SCHED_TEXT_MAX]);

/* Do the constraints and platform of the spec match this node? */
bool sched_node_matches(const struct md_task_spec *spec, const struct md_node *node);
/* The same for many nodes. spec is borrowed. */
struct sched_matcher;
struct sched_matcher *sched_matcher_new(const struct md_task_spec *spec);
void sched_matcher_free(struct sched_matcher *m);
bool sched_matcher_ok(const struct sched_matcher *m, const struct md_node *node);
