/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads a container's log as the shim writes it: a file, and the rotated FILE.1, FILE.2 ... Lines that are no
 *         records are skipped.
 * Text:   TASK/log has the records of the driver local, and all that shims of earlier releases write: "TIME
 *         stdout|stderr F|P|E text". F: a whole line; P: it continues in the next record of its stream; E: the task
 *         ended without a newline.
 * JSON:   the other drivers have Docker's {"log":"text\n","stream":"stdout","attrs":{},"time":"TIME"}. Without the newline
 *         it is a P if it has LOGW_LINE bytes, else an E. Two members may follow: "invalid" has, in hex, the bytes that
 *         are not UTF-8, and "n" counts the records of a log that is sent to a receiver.
 * Blocks: on local files only.
 */
#pragma once

#include <sys/types.h>

#include "base/core/buf.h"

#define LOG_JOIN_MAX (256u << 10) /* a longer line comes in pieces */

struct log_rec {
	int64_t time_ns;
	int stream; /* 1 stdout, 2 stderr */
	bool full;
	bool open;        /* no newline follows */
	const char *text; /* borrowed until the next call */
	size_t n;
	uint64_t number; /* from 1 on; 0: it has none */
};
/* One line without its newline; false when it is no record. The text is in line or in room. Pure. */
bool log_rec_parse(const char *line, size_t n, struct buf *room, struct log_rec *out);

enum log_format { LOG_TEXT, LOG_JSON, LOG_FORMAT_MAX }; /* a container that has both wrote them in this order */
struct log_reader {
	char *base[LOG_FORMAT_MAX]; /* the newest file of each; NULL: none */
	enum log_format at;
	int fd; /* -1: no file yet */
	ino_t ino;
	struct buf raw, text;
	size_t pos;
	struct buf join[2];
	bool dirty[2];
	bool cut; /* older lines were asked for, but have been dropped */
};
/* dir: TASK. json: the file of JSON records. Each may be NULL. tail: start at the last n lines, -1 at the oldest. */
void log_reader_open(struct log_reader *r, const char *dir, const char *json, int64_t tail);
/*
 * Moves a reader that was just opened at the oldest line over most lines before since_ns, by bisection. It stops early
 * where it sees times out of order. The caller still has to compare each line's time.
 */
void log_reader_skip(struct log_reader *r, int64_t since_ns);
void log_reader_close(struct log_reader *r);
/* The next whole line: 1, or 0 when there is none now. */
int log_reader_next(struct log_reader *r, struct log_rec *out);
/* The same without joining the pieces of long lines. */
int log_reader_next_piece(struct log_reader *r, struct log_rec *out);
/* The number of the newest record in a file of JSON records; 0: there is none. */
uint64_t log_last_number(const char *json);
