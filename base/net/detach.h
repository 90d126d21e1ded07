/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the keys that detach a client from a terminal and leave the process running. Pure. */
#pragma once

#include "base/core/buf.h"

#define DETACH_KEYS_MAX 32

struct detach {
	uint8_t keys[DETACH_KEYS_MAX];
	size_t n;    /* 0: no keys detach */
	size_t held; /* the last typed bytes that match the beginning of keys; not passed on yet */
};
/*
 * text: "ctrl-p,ctrl-q", "a,ctrl-["; NULL or "" for the default. what: "detach" or "escape", for the error.
 * MESH_E_INVALID.
 */
[[nodiscard]] int detach_parse(struct detach *d, const char *text, const char *what, struct mesh_err *err);
/* Appends p to out, except a tail that may become the keys. True: the keys were typed; input after them is dropped. */
bool detach_scan(struct detach *d, const uint8_t *p, size_t n, struct buf *out);
