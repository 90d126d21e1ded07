/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one transaction of nf_tables, of any size: its messages are collected, then sent at once.
 * Owner:  a struct batch owns its bytes; all zero is an empty one.
 * Thread: any. batch_commit blocks until the kernel has taken or refused all messages.
 */
#pragma once

#include "base/core/buf.h"
#include "dataplane/netlink/nfnl.h"

#define BATCH_MESSAGE_MAX 65536

struct batch {
	struct buf bytes;
	size_t last; /* offset of the message that is being written */
	uint32_t n;  /* messages so far; they are numbered from 1 */
};
void batch_fini(struct batch *b);

/* Begins a message, NFT_MSG_*. The caller adds BATCH_MESSAGE_MAX bytes at most, before it begins the next. */
struct nlmsghdr *batch_add(struct batch *b, int family, int type, int flags);
/* Sends the messages; only batch_fini may follow. -errno; *refused (nullable) is that message's number, or 0. */
[[nodiscard]] int batch_commit(struct batch *b, struct nfnl *l, uint32_t *refused);

/* The kernel's answers to a transaction whose messages have the sequence numbers after first, up to last. */
struct batch_answers {
	uint32_t first, last;
	int code;         /* out: the first error */
	uint32_t refused; /* out: the number of the message with that error; 0: the transaction as a whole */
	bool taken;       /* out: the last message was acknowledged */
};
/* Reads one datagram of them; arg: struct batch_answers. Pure; the datagram is not trusted. */
void batch_answers_take(void *arg, const void *p, size_t n);
