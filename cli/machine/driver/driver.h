/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   calls a machine driver, the program mesh-machine-NAME (docs/reference/machine-drivers.md).
 * Owner:  struct driver borrows its fields; results are new references.
 * Thread: any. Blocks. The driver's process group ends with the call, or with this process.
 * Errors: DRIVER_REFUSED if the call has certainly created nothing. After any other, its outcome is unknown.
 */
#pragma once

#include "base/core/schema.h"
#include "cli/machine/driver/answer.h"

#define DRIVER_REFUSED MESH_E_FORBIDDEN
#define LABEL_MACHINE_TAG "mesh.machine.tag" /* of the swarm too; the others are only of nodes */
#define LABEL_MACHINE_DRIVER "mesh.machine.driver"
#define LABEL_MACHINE_ID "mesh.machine.id"
#define LABEL_MACHINE_OPTIONS "mesh.machine.options"
#define LABEL_MACHINE_POOL "mesh.machine.pool"

struct driver {
	const char *name, *tag;
	const json_t *options;                         /* NULL: none */
	void (*progress)(void *arg, const char *line); /* may be NULL */
	void *arg;
};
struct driver_request {
	const char *name, *token;
	const char *pool, *public_key; /* may be NULL */
	const char *id;                /* from an earlier answer; NULL or "": there was none */
};

/* *machine has another Token if one with this name existed before. */
[[nodiscard]] int driver_create(const struct driver *d, const struct driver_request *r, json_t **machine,
                                struct mesh_err *err);
/* *answer has "Machines", and with describe also "Size" and "Options". */
[[nodiscard]] int driver_list(const struct driver *d, bool describe, json_t **answer, struct mesh_err *err);
/* id NULL: removes what the machines shared, if none is left. */
[[nodiscard]] int driver_remove(const struct driver *d, const char *id, struct mesh_err *err);

/* Reads the values of --driver-opt. Pure. */
[[nodiscard]] int driver_options_parse(const struct str_list *words, json_t **out, struct mesh_err *err);
/* The tag of the cluster with this answer to GET /swarm. Borrowed. */
const char *driver_tag(const json_t *swarm);
void driver_token_make(char out[DRIVER_TOKEN_LEN + 1]);
