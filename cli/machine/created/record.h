/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the book's entry for a machine that a driver creates, and its ssh key. It is on disk before the provider is
 *         asked, and until the machine is gone.
 * Fields: beside the book's, Driver, DriverOptions, Tag, Token and RequestedAt (s); ID once the provider has answered;
 *         Founder before it begins a cluster; Removing once nothing but the provider's part of a removal is left.
 * Thread: one for each record. Blocks.
 */
#pragma once

#include "cli/machine/book.h"
#include "cli/machine/driver/driver.h"

/* With a new token; it is not written yet. */
json_t *record_new(const char *name, const struct driver *d);
bool record_is_created(const json_t *entry);
/* Borrows from the record. */
struct driver record_driver(const json_t *record);
bool record_same_driver(const json_t *a, const json_t *b);
/* The first record whose field has this value; borrowed, or NULL. */
json_t *record_find(const json_t *entries, const char *field, const char *value);
/* The record of the machine that -H names; borrowed, or NULL. */
const json_t *record_of_host(const json_t *book, const char *host);
/* Adds the labels of its node, as KEY=VALUE. */
void record_labels(const json_t *record, struct str_list *out);
/* A provider's list may not have the machine yet. */
bool record_is_recent(const json_t *record);

/* The path of "key" or "known_hosts". The caller frees it. */
char *record_file(const json_t *record, const char *name);
/* Makes the key if there is none. */
[[nodiscard]] int record_public_key(const json_t *record, struct buf *out, struct mesh_err *err);
/* Takes the ID and the address of the driver's answer, and writes the record. */
[[nodiscard]] int record_update(json_t *record, const json_t *machine, struct mesh_err *err);
[[nodiscard]] int record_forget(const json_t *record, struct mesh_err *err);
[[nodiscard]] int record_forget_lab(const char *lab, struct mesh_err *err);
/* If host is a created machine, connections to its daemon use its key. */
void record_lend_key(const char *host);

/*
 * Waits until no other command works on machines with these names (n = 0: any), and until none is choosing its
 * cluster. Returns a descriptor that holds the locks; a process must have only one.
 */
[[nodiscard]] int records_lock(char *const *names, int n, struct mesh_err *err);
/* Lets other commands choose their cluster. */
void records_unlock_cluster(int lock);
