/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: spare backends, which new services borrow until the next reload, because HAProxy cannot add one while it runs.
 *       A loan is an entry STEM -> the spare's stem among the marks of the process. No file has it, so a new process
 *       has no loans, and each service has its own backends there. Pure.
 */
#pragma once

#include "control/features/door/haproxy/have.h"

/* A service that sleeps needs a spare with other timeouts. */
enum door_spare_kind { DOOR_SPARE_ORDINARY, DOOR_SPARE_SLEEPING };

/* Does the configuration have spares? With few certificates a reload is cheap, and requests need not look for a loan. */
bool door_spares_used(const struct door_want *w);
/* Returns how many spares of this kind the configuration has. */
unsigned door_spares_count(const struct door_want *w, enum door_spare_kind kind);
/* Gives a spare's stem, which is as long as the id of a service, and then the ending. */
void door_spare_name(enum door_spare_kind kind, unsigned number, const char *ending, char out[DOOR_NAME_MAX]);
bool door_is_spare(const char *backend);

/* This says where a process has the wanted backends. A zeroed one is empty. */
struct door_places {
	struct map backends;  /* This maps a name in the process to a borrowed struct door_backend. */
	struct str_map loans; /* The process must get these new loans. */
};
/* Fills out->loans for the backends that the process lacks, as far as it has spares for them. */
void door_places_lend(const struct door_want *w, const struct door_have *h, struct door_places *out);
/* Fills out->backends, by the loans of the process and of out. Returns whether each wanted backend has a place. */
bool door_places_plan(const struct door_want *w, const struct door_have *h, struct door_places *out);
void door_places_fini(struct door_places *p);
/* Returns the wanted name of a backend of the process. The caller frees. */
char *door_borrower_of(const struct door_have *h, const char *backend);
