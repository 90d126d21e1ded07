/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the front door does for all names of the cluster: whom it believes about clients, its access log, and
 *         the size of headers.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err names the setting.
 */
#pragma once

#include "control/model/objects/common.h"

#define MD_DOOR_RANGES_MAX 1000 /* of one list */
/* Bytes of a message's headers. Room for more makes every request dearer (docs/decisions/measurements.md). */
#define MD_DOOR_HEADERS_MIN (16u << 10)
#define MD_DOOR_HEADERS_DEFAULT (22u << 10)
#define MD_DOOR_HEADERS_MAX (64u << 10)

struct md_door_setup {
	struct str_list trusted_proxies; /* ranges whose X-Forwarded-For and X-Forwarded-Proto count */
	struct str_list proxy_protocol;  /* ranges whose connections begin with a PROXY header */
	struct md_driver *access_log;    /* NULL: there is none */
	uint32_t header_bytes;           /* 0: the default */
};
extern const struct schema md_door_setup_schema;

/* s may be NULL. A size that is not valid counts as the default. */
uint32_t md_door_header_bytes(const struct md_door_setup *s);
/* Checks the settings, and gives each its one spelling. */
[[nodiscard]] int md_door_setup_tidy(struct md_door_setup *s, struct mesh_err *err);
