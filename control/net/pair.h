/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a secret for each pair of nodes, from one key of each (X25519). It signs their hellos (dataplane/parts/nat/hello.h). */
#pragma once

#include "base/core/schema.h"

/* Makes a private key. Aborts if the kernel gives no random numbers. */
void pair_key_make(struct bytes *key);
/* Both leave out empty if a key is none, as that of a node that has not described itself yet. */
void pair_public(const struct bytes *key, struct bytes *out);
void pair_secret(const struct bytes *key, const struct bytes *other_public, struct bytes *out);
