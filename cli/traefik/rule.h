/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads a rule of Traefik 2 or 3, such as Host(`a`) && (Path(`/b`) || !Method(`GET`)), as alternatives. Pure.
 * Owner:  all results are in the arena.
 * Errors: MESH_E_INVALID, also for a rule above the limits.
 */
#pragma once

#include "cli/compose/value.h"

#define TRAEFIK_RULE_MAX 16384 /* bytes */
#define TRAEFIK_DEPTH_MAX 16
#define TRAEFIK_TERMS_MAX 64
#define TRAEFIK_MATCHERS_MAX 16 /* of a term */

struct traefik_matcher {
	const char *name; /* in lower case */
	bool negated;
	struct cv *args; /* a list of at least one text. Host(`a`) || Host(`b`) is read as Host(`a`, `b`) */
};
/* All of its matchers must hold. */
struct traefik_term {
	const struct traefik_matcher *v[TRAEFIK_MATCHERS_MAX];
	size_t n;
};
/* One of its terms must hold. */
struct traefik_rule {
	const struct traefik_term *v[TRAEFIK_TERMS_MAX];
	size_t n;
};

[[nodiscard]] int traefik_rule_parse(struct arena *a, const char *text, struct traefik_rule *out, struct mesh_err *err);
