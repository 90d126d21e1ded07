/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the stream of a capture: the records that nodes write, and the frames in which a manager sends them to its
 *         client. docs/reference/api.md has the bytes. Pure.
 * Owner:  what is decoded borrows from the input.
 * Errors: MESH_E_PROTOCOL. The input cannot be continued after it.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/id.h"

constexpr uint32_t CAPTURE_SNAP_BYTES = 262144; /* This is tcpdump's default, so a GSO packet fits. */
constexpr size_t CAPTURE_TEXT_MAX = 1024;
constexpr size_t CAPTURE_FRAME_MAX = 1 << 20;
/* A node needs two copies of a filter, and the kernel takes 4096 instructions. */
constexpr size_t CAPTURE_INSTRUCTIONS_MAX = 2000;
/* Manager and client each send something this often. Each ends the capture if the other is silent for too long. */
constexpr int64_t CAPTURE_ALIVE_MS = 2000;
constexpr int64_t CAPTURE_SILENT_MS = 20000;

/* These are the bytes that a client sends. */
enum capture_input : uint8_t { CAPTURE_GO_ON = '.', CAPTURE_STOP = 's' };

enum capture_record_kind : uint8_t {
	CAPTURE_BEGIN = 1, /* data is the task's name. number is 1 if it is in a pod. */
	CAPTURE_RECEIVED,  /* data is an Ethernet frame, and number its length before it was cut. */
	CAPTURE_SENT,      /* It is like CAPTURE_RECEIVED. */
	CAPTURE_DROPPED,   /* number more packets were dropped. */
	CAPTURE_MISSED,    /* data says why the task is not captured. */
};

struct capture_record {
	enum capture_record_kind kind;
	task_id task;
	uint64_t time_ns, number;
	const uint8_t *data;
	size_t size;
};

enum capture_frame_kind : uint8_t {
	CAPTURE_RECORDS = 1, /* The body has whole records of the node. */
	CAPTURE_GAP,         /* The body says why the node's packets are missing. */
	CAPTURE_NOTE,        /* The body is a text for the user. It is empty in a sign of life. */
	CAPTURE_DONE,        /* This is the last frame. The body says why, unless the client has asked for it. */
};

struct capture_frame {
	enum capture_frame_kind kind;
	const char *node; /* This is a host name, or "". */
	const uint8_t *body;
	size_t size;
};

void capture_record_encode(const struct capture_record *r, struct buf *out);
[[nodiscard]] int capture_record_decode(struct rd *in, struct capture_record *out);

void capture_frame_encode(const struct capture_frame *f, struct buf *out);
/* Returns 1 and advances in if it begins with a whole frame, and 0 if more bytes are needed. */
[[nodiscard]] int capture_frame_decode(struct rd *in, struct capture_frame *out);
