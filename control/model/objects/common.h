/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the objects share. This folder has them as plain structs: the Docker Engine API's Node, Service,
 *         Task, Network, Secret, Config and Swarm, with its names, defaults and enums. One schema table per struct
 *         (base/core/schema.h) drives JSON, the binary encoding, copies and comparison.
 * Owner:  an object owns what it points to; sch_clear(&md_x_schema, &x) frees it.
 * Units:  times int64 ns since 1970, durations int64 ns, sizes bytes, CPUs in 1e-9 (NanoCPUs).
 * Source: Docker Engine API 1.41 to 1.47. Fields marked "internal" are meshd's own and never appear in JSON.
 */
#pragma once

#include "base/core/id.h"
#include "base/core/schema.h"

/* A header that only passes pointers to these includes this file, so a changed object rebuilds only its readers. */
struct md_cluster;
struct md_cluster_spec;
struct md_config;
struct md_container_spec;
struct md_endpoint_spec;
struct md_mount;
struct md_network;
struct md_network_config;
struct md_network_spec;
struct md_node;
struct md_node_description;
struct md_port;
struct md_secret;
struct md_service;
struct md_service_spec;
struct md_task;
struct md_task_spec;
struct md_task_status;

/* This defines the API's texts for the values of an enum. */
#define MD_NAMES(var, ...)                                                                                             \
	static const char *const var##_text[] = { __VA_ARGS__ };                                                       \
	const struct sch_enum var = { var##_text, ARRAY_SIZE(var##_text) }

struct md_version {
	uint64_t index;
};
/*
 * First member of every stored object.
 * version: what clients send back as ?version=N; changes only with the spec.
 * rev:     internal; the log index of the last change of any kind, set by the store.
 */
struct md_meta {
	char id[MESH_ID_LEN + 1];
	struct md_version version;
	int64_t created_at, updated_at;
	uint64_t rev;
};
struct md_driver {
	char *name;
	struct str_map options;
};
struct md_named_resource { /* the API's two shapes of a generic resource */
	char *kind, *value;
};
struct md_discrete_resource {
	char *kind;
	int64_t value;
};
struct md_generic {
	struct md_named_resource *named;
	struct md_discrete_resource *discrete;
};
struct md_platform {
	char *architecture, *os;
};
struct md_resources {
	int64_t nano_cpus, memory_bytes;
	SCH_LIST(struct md_generic) generic;
};
struct md_tls_info {
	char *trust_root;               /* PEM */
	struct bytes issuer_subject;    /* DER */
	struct bytes issuer_public_key; /* DER */
};
struct md_empty {
	char *unused;
};

extern const struct schema md_version_schema, md_meta_schema, md_driver_schema, md_generic_schema, md_empty_schema,
	md_platform_schema, md_resources_schema, md_tls_info_schema;
