/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the texts by which a container asks for devices. Pure.
 * Format: "/dev/ttyUSB0[:/dev/modem][:rw]", a name of the Container Device Interface such as "nvidia.com/gpu=all", or a
 *         rule of the device cgroup such as "c 188:* rw".
 * Errors: MESH_E_INVALID or MESH_E_UNSUPPORTED, with the text and what is expected.
 */
#pragma once

#include "base/core/schema.h"

/* The container label in which a service lists them, with commas (docs/internals/containers.md). */
#define DEVICE_LABEL "mesh.devices"

enum device_kind { DEVICE_FILE, DEVICE_CDI, DEVICE_RULE };
struct device {
	enum device_kind kind;
	char *name;               /* the path on the host, the CDI name or the rule */
	char *container, *access; /* of a file: its path in the container, and letters of "rwm" */
};
/* Call device_fini also after an error. */
[[nodiscard]] int device_parse(const char *text, struct device *out, struct mesh_err *err);
void device_fini(struct device *d);
/* Appends the parts of the label's value, which may be NULL. */
void device_list_split(const char *list, struct str_list *out);
/* The caller frees the result. */
char *device_list_join(const struct str_list *devices);

bool device_is_cdi(const char *text);
bool device_is_rule(const char *text);
/* "r", "rw", "rwm" */
bool device_is_access(const char *text);

/* docker run --gpus; "gpus" and "reservations.devices" in stack files. */
struct device_request {
	const char *driver; /* "cdi", "nvidia", "amd" or "" */
	bool gpu;           /* its capabilities name "gpu" */
	int64_t count;      /* below 1: all */
	struct str_list ids;
};
/* Appends the CDI names that the request stands for. */
[[nodiscard]] int device_request_names(const struct device_request *r, struct str_list *out, struct mesh_err *err);
