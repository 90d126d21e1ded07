/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shared by the files of control/agent/oci, and internal to it: JSON helpers, and the sections of config.json. */
#pragma once

#include <jansson.h>

#include "control/agent/oci/spec.h"

json_t *jstr(const char *s); /* NULL as "" */
json_t *jstrs(const char *const *v, size_t n);
json_t *jlist(const struct str_list *l);
/* Steals root. */
[[nodiscard]] int oci_dump(json_t *root, char **out, struct mesh_err *err);

/* Options that only standalone containers have; never NULL. */
const struct md_privilege_spec *oci_privileges(const struct oci_in *in);
/* The container's host name: its own, the machine's on the host's network, else from its id. Caller frees. */
[[nodiscard]] int oci_hostname(const struct oci_in *in, char **out, struct mesh_err *err);
/* The task's capabilities, at most those of this machine. */
[[nodiscard]] int oci_caps_of(const struct oci_in *in, uint64_t *out, struct mesh_err *err);
/* New references. */
[[nodiscard]] int oci_process_make(const struct oci_in *in, const char *hostname, uint64_t caps, json_t **out,
                                   struct mesh_err *err);
[[nodiscard]] int oci_mounts_make(const struct oci_in *in, struct oci_out *out, json_t **list, struct mesh_err *err);

/* edits.c: applies oci_joined's edits to a whole config.json. Returns oci_out's late_hooks. */
bool oci_edits_apply(json_t *root, const json_t *edits);

/* net.c: texts of /etc/hosts and /etc/resolv.conf; the caller frees. */
char *oci_hosts_text(const struct oci_in *in, const char *hostname);
char *oci_resolv_text(const struct oci_in *in);
/* Was it given name servers, search domains or options? */
bool oci_own_dns(const struct md_container_spec *c);
