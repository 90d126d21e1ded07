/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the last specs of a service, for "service history" and "service rollback --to". Each spec has a number, which
 *       counts up from 1 and is never used again. Only managers have them: nodes are not sent services.
 * Pure: no state.
 */
#pragma once

#include "control/model/objects/service.h"

#define MD_HISTORY_MAX 10            /* specs, with the present one */
#define MD_HISTORY_BYTES (256 << 10) /* of the earlier ones together, since each change of the service writes them */

/* Neither compares registry credentials. */
bool md_same_but_credentials(const struct md_service_spec *a, const struct md_service_spec *b);
bool md_same_but_replicas(const struct md_service_spec *a, const struct md_service_spec *b);

/* Call it before next replaces the spec of s. New registry credentials alone make no entry. */
void md_history_keep(struct md_service *s, const struct md_service_spec *next, int64_t now);
/* Adds the newest of the earlier specs, without making room for it. */
void md_history_append(struct md_service *s, const struct md_service_spec *spec, uint64_t number, int64_t since);

struct md_history {
	struct md_history_entry {
		uint64_t number;
		int64_t since;    /* 0: not known */
		const char *user; /* It belongs to the service; NULL: not known. */
		struct md_service_spec spec;
	} v[MD_HISTORY_MAX];
	size_t n;
};
/* Oldest first, so the present spec is the last. */
void md_history_read(const struct md_service *s, struct md_history *out);
void md_history_fini(struct md_history *h);
