/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  reads a survey, which is what the daemons of a cluster have answered. Pure.
 *          Swarm, Nodes, Services, Tasks, Networks, Secrets, Configs     from a manager
 *          Machines   [{Name, Target, Info, Proxy, Containers, Volumes, Networks, Images}], from each engine. The machine
 *                     that the user named is the first. Disk, Setup, Addresses and Joined come from the steps `measure`,
 *                     `setup`, `addresses` and `joined`; Listening, Reserved, Proxied6 and Run from `look`; Routes from the check of
 *                     `machine add`. Dialed has the addresses to which ssh connects.
 *          Skip       names of the services that stay behind
 *          Unpulled   images whose registry did not give them
 * Owner: results are borrowed from the arguments, unless a function says otherwise.
 */
#pragma once

#include "cli/core/api.h"

#define SPEC_CONTAINER "TaskTemplate.ContainerSpec"
#define SPEC_IMAGE SPEC_CONTAINER ".Image"
#define SPEC_MOUNTS SPEC_CONTAINER ".Mounts"
#define SPEC_CONSTRAINTS "TaskTemplate.Placement.Constraints"
#define SPEC_MAX_REPLICAS "TaskTemplate.Placement.MaxReplicas"
#define SPEC_REPLICAS "Mode.Replicated.Replicas"
/* The name of the service, image and containers that an adoption adds to Docker for a time. */
#define ADOPT_HELPER "mesh-adopt"

/* The array at path, which is created if there is none. */
json_t *jarray(json_t *o, const char *path);
void jadd_once(json_t *array, const char *text);
/* A new object with copies of these members. Spaces separate the paths. */
json_t *jpick(const json_t *o, const char *paths);
/* The texts at path, with commas between them. The caller frees the result. */
char *jjoin(const json_t *array, const char *path);

/* The name of a container's service; "" for a standalone one. */
const char *container_service(const json_t *container);
const char *container_name(const json_t *container);
bool container_runs(const json_t *container);
/* The standalone container that publishes this port on the machine, or NULL. protocol NULL: by any, and also on the loopback. */
const json_t *standalone_with_port(const json_t *machine, int64_t port, const char *protocol);
/* The link of one of Docker's bridge networks; NULL for another network. The caller frees it. */
char *network_bridge(const json_t *network);
bool task_has_ended(const json_t *task);
bool spec_is_global(const json_t *spec);
/* The address at which the other nodes reach this one. The caller frees it. */
char *node_address(const json_t *node);

/* An error stops the adoption. A note tells what will differ. */
void plan_error(json_t *plan, const char *fmt, ...) MESH_PRINTF(2, 3);
void plan_note(json_t *plan, const char *fmt, ...) MESH_PRINTF(2, 3);
/* Adds a row to the plan's Setup. Machines with the same row share it. */
void plan_setup(json_t *plan, const json_t *machine, const char *kind, const char *name, bool carried, const char *fmt,
                ...) MESH_PRINTF(6, 7);
