/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: turns the plan of a stack into a release: compares it with the cluster, sends it, prints what happens, and waits. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* All is borrowed. */
struct release_request {
	const char *stack;
	json_t *plan;   /* as of compose_plan; references that have an id, and images with a digest, are left alone */
	json_t *source; /* source.h; may be NULL */
	json_t *warned; /* warnings.h; may be NULL */
	const char *if_version; /* the stack's Version that it was made from, else MESH_E_CONFLICT; NULL: any */
	const char *commit, *resolve_image, *format; /* may be NULL */
	bool resolve_given;                          /* resolve_image is the user's choice, and not the default */
	const char *images_from;                     /* the stack whose images the plan has; may be NULL */
	int64_t rollback_of;
	const json_t *prunable; /* only the services that this object has as keys are pruned; NULL: all */
	bool prune, dry_run, detach, quiet, built, with_registry_auth;
	bool edit;       /* the plan has the images that run, except those that were edited */
	bool only_admit; /* with detach: it does not even wait for depends_on */
	/* If set, the release has the limits of a stack's key, and this array gets a text for each thing that it may not do. */
	json_t *forbidden;
	int64_t wait_timeout_ms; /* 0: the leader's defaults */
};

/* clang-format off */
#define RELEASE_FLAGS \
	{ "dry-run", 0, F_BOOL, NULL, NULL, "Only show what would change, and which tasks would restart" }, \
	{ "format", 0, F_STR, NULL, NULL, "With --dry-run: 'json' or a Go template" }, \
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" }, \
	{ "wait-timeout", 0, F_DURATION, NULL, "5m", "How long to wait for a service that makes no progress" }
/* clang-format on */
/* Reads those flags and --detach, and checks the stack's name. */
[[nodiscard]] int release_read_flags(struct cli *c, struct release_request *r, struct mesh_err *err);
/* Returns the name of the account that runs meshctl, or NULL. */
const char *release_author(void);
/* A refusal prints all errors but the last to standard error, and returns that one. */
[[nodiscard]] int release_submit(struct cli *c, const struct release_request *r, struct mesh_err *err);
