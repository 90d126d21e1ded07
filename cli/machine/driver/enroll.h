/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   makes a node of a machine that a driver has created. It asks nothing, and can be repeated.
 * Owner:  struct enrollment borrows its fields.
 * Thread: any, with a struct cli of its own. Blocks.
 */
#pragma once

#include "cli/machine/fleet.h"

struct enrollment {
	const json_t *machine;   /* as its driver answers */
	const char *identity;    /* the file of ssh's private key */
	const char *known_hosts; /* a file for this machine alone; the first login creates it */
	bool private_address;    /* ssh connects to that, if the machine has one */
	/* These may be NULL. */
	const char *availability;
	const struct str_list *labels;   /* "KEY=VALUE" */
	const struct str_list *packages; /* as --package */
	void (*progress)(void *arg, const char *line);
	void *arg;
};

/* Makes it a worker of the cluster that c asks, and prints nothing. The caller frees *node, its id. */
[[nodiscard]] int enroll(struct cli *c, const struct enrollment *e, char **node, struct mesh_err *err);
/* Fails if ssh or a package is missing for the machines that driver_list has described. */
[[nodiscard]] int enroll_possible(const json_t *description, struct packages *p, struct mesh_err *err);

/* The steps of enroll before join_all, for several machines at once. */
[[nodiscard]] int enroll_remote(const struct enrollment *e, struct remote *out, struct mesh_err *err);
/* Waits for ssh and cloud-init. */
[[nodiscard]] int enroll_await_boot(struct machine *m, const char *known_hosts, struct mesh_err *err);
/* As join_check; a machine that fails it gets the finding as its error. */
void enroll_check(struct fleet *f, struct cluster *cl);
