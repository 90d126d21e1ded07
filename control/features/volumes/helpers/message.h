/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the messages of one pass of a copy. Each is a struct message_head and a body; numbers are little endian.
 *
 *   receiver -> sender   HELLO     with the token of the last whole pass, if its files are still those
 *   sender -> receiver   BEGIN     scan: the sender has no index for that token
 *   receiver -> sender   INDEX     only after scan: pieces of the index (index.h), then an empty one
 *   sender -> receiver   ENTRY     each name of the tree, depth first and in the order of strcmp; first the top directory
 *                        UP        after the last name of a directory
 *                        DATA, HOLE, CLOSE   after the ENTRY of a regular file that is not SAME or AGAIN
 *                        PROGRESS  at any time
 *                        END       with the token of this pass
 *
 * Pure:   message_decode checks all that can be checked of a single message.
 */
#pragma once

#include <limits.h>

#include "control/features/volumes/helpers/index.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "messages are structs as they are in memory");

#define MESSAGE_VERSION 2
#define MESSAGE_MAX (1u << 20) /* No body has more bytes. */
#define MESSAGE_TOKEN 16

enum message_type {
	MESSAGE_HELLO = 1,
	MESSAGE_BEGIN,
	MESSAGE_INDEX,
	MESSAGE_ENTRY,
	MESSAGE_UP,
	MESSAGE_DATA,
	MESSAGE_HOLE,
	MESSAGE_CLOSE,
	MESSAGE_PROGRESS,
	MESSAGE_END,
	MESSAGE_TYPE_MAX
};
enum {
	ENTRY_POOLED = 1 << 0, /* The name is a link to the file of the pool with this key. */
	ENTRY_FRESH = 1 << 1,  /* The receiver's file is replaced by an empty one, and not changed in place. */
	ENTRY_SAME = 1 << 2,   /* Nothing has changed since the last pass. */
	ENTRY_AGAIN = 1 << 3,  /* The file has had another name in this pass. */
	ENTRY_ADOPT = 1 << 4,  /* The file that the receiver has under this name becomes that of the pool. */
};

struct message_head {
	uint32_t type, size;
};
struct message_hello {
	uint64_t version;
	uint8_t token[MESSAGE_TOKEN];
};
struct message_begin {
	uint8_t secret[16];
	uint64_t total_bytes, scan;
};
/* An entry is followed by the name, NUL, the target of a symbolic link, NUL, and the extended attributes. */
struct message_entry {
	struct index_key key;
	int64_t size, mtime;
	uint32_t mtime_nsec, mode, uid, gid, major, minor, flags, unused;
};
/* In DATA, the bytes follow the range. */
struct message_range {
	int64_t offset, size;
};
struct message_close {
	uint8_t sum[32]; /* This is the SHA-256 of the file's blocks in the index. */
};
static_assert(sizeof(struct message_entry) == 64 && sizeof(struct message_begin) == 32, "messages have no padding");

struct message {
	enum message_type type;
	union {
		struct message_hello hello;
		struct message_begin begin;
		struct message_entry entry;
		struct message_range range;
		struct message_close close;
		uint64_t done_bytes;
		uint8_t token[MESSAGE_TOKEN];
	};
	const char *name, *link; /* Only an ENTRY has these. The name of the top directory is "". */
	const uint8_t *rest;     /* It has the extended attributes of an ENTRY, or the bytes of DATA or INDEX. */
	size_t rest_size;
};

/* out borrows from p. Returns false if the message is malformed. */
bool message_decode(uint32_t type, const uint8_t *p, size_t n, struct message *out);

/* ---- channel.c: messages on standard input and output. An error ends the process. ---- */

/* Sends a message whose body is fixed and then rest. It is buffered until channel_flush. */
void channel_put(enum message_type type, const void *fixed, size_t n, const void *rest, size_t rest_size);
void channel_flush(void);
/* out is valid until the next call. */
void channel_get(struct message *out);
[[noreturn]] void channel_refuse(void);
/* Writes all further input also to fd. -1 ends the recording. */
void channel_record(int fd);
/* Returns whether the recording is complete. One that would fill the disk is given up. */
bool channel_recorded(void);
