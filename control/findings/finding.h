/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a finding says what is wrong, how that is known, and what to do. "meshctl why" and "meshctl doctor" show the same
 *        findings, each through its own schema. Pure.
 * Owner: a finding owns its texts. Its pointer is valid until its list gets another one.
 */
#pragma once

#include "base/core/schema.h"

enum severity { FINDING_OK, FINDING_INFO, FINDING_WARNING, FINDING_ERROR, FINDING_SEVERITY_MAX };
enum why_kind { WHY_CLUSTER, WHY_SERVICE, WHY_TASK, WHY_STACK, WHY_NODE, WHY_KIND_MAX };
extern const struct sch_enum why_kind_names;

struct finding {
	int severity; /* enum severity */
	char *cause;  /* a word for programs: "crash", "tunnel" (docs/operations/why.md) */
	int kind;     /* enum why_kind, of the object that it is about */
	char *name;   /* of that object */
	char *peer;   /* the second node, if it is about two */
	char *text;
	struct str_list evidence;
	char *mend;
	struct str_list commands;
};
struct findings {
	struct finding *v;
	size_t n;
};
/* As why shows it, as doctor shows it, and as a node reports it about itself. */
extern const struct schema why_finding_schema, doctor_finding_schema, node_finding_schema;

/* Adds a finding about a node, or about the cluster if node is NULL. mend may be NULL. */
struct finding *finding_add(struct findings *out, int severity, const char *cause, const char *node, const char *mend,
                            const char *fmt, ...) MESH_PRINTF(6, 7);
void finding_evidence(struct finding *f, const char *fmt, ...) MESH_PRINTF(2, 3);
void finding_mend(struct finding *f, const char *fmt, ...) MESH_PRINTF(2, 3);
void finding_command(struct finding *f, const char *fmt, ...) MESH_PRINTF(2, 3);
void findings_fini(struct findings *all);
#define CLEAN_FINDINGS __attribute__((cleanup(findings_fini)))
