/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   object ids as in the Docker Engine API: 25 random characters, base 36 (120 bits). Each kind of object has its
 *         own struct, so that a node id cannot be passed as a task id. All have the same layout; .s is a NUL-terminated
 *         string, empty for "no id".
 * Source: randomness is a parameter (struct mesh_rng), so that decisions can be replayed from a seed.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define MESH_ID_LEN 25

#define MESH_ID_TYPE(name)                                                                                             \
	typedef struct {                                                                                               \
		char s[MESH_ID_LEN + 1];                                                                               \
	} name
MESH_ID_TYPE(node_id);
MESH_ID_TYPE(task_id);
MESH_ID_TYPE(service_id);
MESH_ID_TYPE(network_id);
MESH_ID_TYPE(secret_id);
MESH_ID_TYPE(config_id);
MESH_ID_TYPE(cluster_id);

#define ID_EQ(a, b) (strcmp((a).s, (b).s) == 0)
#define ID_EMPTY(a) ((a).s[0] == '\0')

/* The generator xoshiro256**. The daemon seeds it from the kernel, tests from a number. */
struct mesh_rng {
	uint64_t s[4];
};
void mesh_rng_seed(struct mesh_rng *r, uint64_t seed);
/* Seeds from getrandom; aborts when that fails. */
void mesh_rng_seed_random(struct mesh_rng *r);
uint64_t mesh_rng_next(struct mesh_rng *r);
/* Uniform in [0, n); n > 0. */
uint64_t mesh_rng_below(struct mesh_rng *r, uint64_t n);

/* Writes an id of MESH_ID_LEN characters and a NUL. */
void mesh_id_make(struct mesh_rng *r, char out[MESH_ID_LEN + 1]);
/* n random base-36 digits and a NUL. */
void mesh_base36_make(struct mesh_rng *r, char *out, size_t n);
/* Writes a name like "calm_otter". attempt counts the names that were taken; after eight, a number is added. */
#define MESH_NAME_MAX 32
void mesh_name_make(struct mesh_rng *r, unsigned attempt, char out[MESH_NAME_MAX]);
/* Is it exactly 25 characters of [0-9a-z]? */
bool mesh_id_valid(const char *s);
/* Copies at most MESH_ID_LEN characters and fills the rest of dst with zeros. */
void mesh_id_set(char dst[MESH_ID_LEN + 1], const char *src);
