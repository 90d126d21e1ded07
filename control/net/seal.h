/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    encrypts what a manager stores on disk: the node's data key, and boxes encrypted with it
 *          (docs/internals/stored-state.md).
 * Cipher:  XChaCha20-Poly1305. A box is nonce (24 bytes), encrypted data, tag (16).
 * Nonces:  16 random bytes per struct seal_nonce, and a counter. Among 2^48 such structs two have the same random bytes
 *          with a probability of 2^-33, so no nonce is stored.
 * File:    dir/data.key, 0600: "MSHDKEY\n", then by its schema: id, key, wrap (0: the key is in clear; 1: it is a box
 *          encrypted with the cluster's unlock key), settled, kept (a box encrypted with the data key).
 * Thread:  several threads may use a key at once, but each needs its own nonce.
 * Secrets: the key is wiped when freed and never logged; its id is not secret.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"
#include "base/core/schema.h"

#define SEAL_ID_BYTES 8
#define SEAL_NONCE_BYTES 24
#define SEAL_BYTES 40 /* added to the length of the data */

#define SEAL_UNLOCK_BYTES 32 /* an unlock key */

struct seal_key;
/*
 * unlock: the cluster's unlock key, or empty. -ENOENT; MESH_E_CORRUPT; MESH_E_LOCKED: an unlock key is needed;
 * MESH_E_UNAUTHORIZED: unlock is not the right one; MESH_E_VERSION: has a wrap that this version does not know.
 */
[[nodiscard]] int seal_key_load(const char *dir, const struct bytes *unlock, struct seal_key **out,
                                struct mesh_err *err);
/*
 * Stores the key encrypted with this unlock key, or in clear if unlock is empty. kept is other secret data that is stored in the same
 * file. Writes and syncs the file only if something changed; after an error the file is unchanged.
 */
[[nodiscard]] int seal_key_lock(struct seal_key *k, const char *dir, const struct bytes *unlock,
                                const struct bytes *kept, struct mesh_err *err);
/* Is the file encrypted with this unlock key? Empty: is it in clear? */
bool seal_key_opens(const struct seal_key *k, const struct bytes *unlock);
/* Borrowed; may be empty. */
const struct bytes *seal_key_kept(const struct seal_key *k);
/* Creates an unlock key from the kernel's random numbers. */
void seal_unlock_make(struct bytes *out);
/* Creates a key and its file, synced to disk. dir must exist. */
[[nodiscard]] int seal_key_make(const char *dir, struct seal_key **out, struct mesh_err *err);
void seal_key_free(struct seal_key *k);
const uint8_t *seal_key_id(const struct seal_key *k);
/* A key is unsettled while control/migrate/clear_log.c seals a log with it. Afterwards no file in clear is accepted. */
[[nodiscard]] int seal_key_make_unsettled(const char *dir, struct seal_key **out, struct mesh_err *err);
bool seal_key_settled(const struct seal_key *k);
[[nodiscard]] int seal_key_settle(struct seal_key *k, const char *dir, struct mesh_err *err);
/* Cost of scrypt. It uses 128 * r << log2_n bytes of memory. */
struct seal_cost {
	uint8_t log2_n, r, p;
};
/* Derives a key from a passphrase with scrypt. Blocks for a good part of a second. */
[[nodiscard]] int seal_key_derive(const char *passphrase, const uint8_t salt[16], struct seal_cost cost,
                                  struct seal_key **out, struct mesh_err *err);
/* For tests: a key derived from a number. */
struct seal_key *seal_key_of(uint64_t seed);

struct seal_nonce {
	uint8_t random[16];
	uint64_t next;
};
/* Aborts if the kernel gives no random numbers. */
void seal_nonce_init(struct seal_nonce *n);
/* Encrypts p; writes n + SEAL_BYTES to box. ad is authenticated but not stored. p may be NULL when n is 0. */
void seal_close(const struct seal_key *k, struct seal_nonce *nonce, const void *ad, size_t n_ad, const void *p,
                size_t n, uint8_t *box);
/* Decrypts box; writes n - SEAL_BYTES to p. False: not a box of this key and ad; p is undefined. */
bool seal_open(const struct seal_key *k, const void *ad, size_t n_ad, const uint8_t *box, size_t n, uint8_t *p);
