/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the formats of Docker's volume plugins: spec files, requests and answers. Pure. */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"

#define PLUGIN_SPEC_MAX (64u << 10)
#define PLUGIN_ANSWER_MAX (4u << 20)
#define PLUGIN_VOLUMES_MAX 10000

struct plugin_address {
	char host[256]; /* a name, an address, or the path of a socket */
	uint16_t port;  /* 0: a socket */
	bool tls, skip_verify;
	char ca[256], cert[256], key[256]; /* paths; "": none */
};
/* The text of a file NAME.spec, which is a URL, or of NAME.json. */
[[nodiscard]] int plugin_spec_parse(const void *p, size_t n, bool json, struct plugin_address *out,
                                    struct mesh_err *err);

/* Appends the HTTP request. volume, id and options may be NULL. */
void plugin_request_encode(const struct plugin_address *to, const char *method, const char *volume, const char *id,
                           const struct str_map *options, struct buf *out);

/* What the answers of all methods can say. */
struct plugin_answer {
	bool volume_driver;                 /* Activate */
	bool global;                        /* Capabilities */
	bool found;                         /* Get */
	char *status;                       /* Get: a JSON object, or NULL */
	char *mountpoint;                   /* Get, Mount, Path: an absolute path, or NULL */
	struct str_list names, mountpoints; /* List; "": no mount point */
};
/*
 * Adds what the answer says to out. MESH_E_RUNTIME: the plugin refuses, and err has its words. MESH_E_PROTOCOL: the answer
 * cannot be understood.
 */
[[nodiscard]] int plugin_answer_decode(int status, const void *p, size_t n, struct plugin_answer *out,
                                       struct mesh_err *err);
void plugin_answer_fini(struct plugin_answer *a);

/* Unlike a local volume's, the name may have slashes, by which plugins name a folder of a share. */
bool plugin_volume_name_ok(const char *name);
