/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   placement constraints ("node.labels.disk==ssd"): parsed once, matched against nodes many times.
 * Keys:   node.id, node.hostname, node.ip (an address or a subnet), node.role, node.platform.os,
 *         node.platform.arch, node.labels.X, engine.labels.X; operators == and !=. Values compare without case.
 *         A node without the label equals no value, so != is true for it.
 * Owner:  struct constraint owns its strings (constraint_fini).
 */
#pragma once

#include "control/model/objects/common.h"

enum constraint_key {
	CONSTRAINT_ID,
	CONSTRAINT_HOSTNAME,
	CONSTRAINT_IP,
	CONSTRAINT_ROLE,
	CONSTRAINT_OS,
	CONSTRAINT_ARCH,
	CONSTRAINT_LABEL,
	CONSTRAINT_ENGINE_LABEL,
	CONSTRAINT_KEY_MAX
};
struct constraint {
	enum constraint_key key;
	bool negate;
	char *label; /* of CONSTRAINT_LABEL and CONSTRAINT_ENGINE_LABEL */
	char *value;
};
struct constraints {
	struct constraint *v;
	size_t n;
};

/* MESH_E_INVALID names the expression and what is wrong with it; out is empty then. */
[[nodiscard]] int constraints_parse(const struct str_list *list, struct constraints *out, struct mesh_err *err);
void constraints_fini(struct constraints *c);
/* The index of the first constraint that is false for node, or -1. */
int constraints_unmet(const struct constraints *c, const struct md_node *node);

/* One name for x86_64 and amd64, and for aarch64 and arm64. Never NULL. */
const char *platform_arch(const char *arch);
/* Is it a key like "node.labels.zone"? */
bool node_attribute_known(const char *word);
/* The value of a key like "node.labels.zone" on a node, or NULL. */
const char *node_attribute(const struct md_node *node, const char *word);
