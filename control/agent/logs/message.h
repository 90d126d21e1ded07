/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the messages of the drivers journald, syslog, gelf and fluentd, with the fields that Docker gives them.
 * Pure:  except for the time zone of syslog's timestamps.
 */
#pragma once

#include "control/agent/logs/log_file.h"
#include "control/model/log/driver.h"
#include "control/model/log/source.h"

#define MESSAGE_ACK_ID 24 /* characters */

/* What all messages about one container have. */
struct message_format {
	struct md_log_receiver to; /* without its borrowed paths */
	char *tag, *hostname;
	char id[65];
	int pid;
	struct buf fields; /* encoded */
	size_t n_fields;
};
/* pid: of the sending process. */
[[nodiscard]] int message_format_init(struct message_format *f, const struct md_driver *d,
                                      const struct md_log_source *s, int pid, struct mesh_err *err);
void message_format_fini(struct message_format *f);

/* A line of more than 16 kB is sent in pieces. */
struct message_piece {
	uint64_t first;   /* the number of its first record; 0: the line is whole */
	unsigned ordinal; /* from 1 on */
};
/*
 * Appends the message for a record, with its framing on a stream. False: the driver sends nothing for it. With
 * fluentd-request-ack it is an entry for message_batch.
 */
bool message_put(const struct message_format *f, const struct log_rec *r, struct message_piece piece, struct buf *out);
/* fluentd: n entries as one message, which the receiver answers with the id that this writes. number: of the last. */
void message_batch(const struct message_format *f, struct buf *entries, size_t n, uint64_t number,
                   char id[MESSAGE_ACK_ID + 1]);
/*
 * The datagram with this index, from 0 on, of a message. gelf splits a large one into chunks that carry id. False: there
 * are no more; for index 0: the message is too large.
 */
bool message_datagram(const struct message_format *f, const struct buf *message, uint64_t id, size_t index,
                      struct buf *out);
/* Appends a JSON object of strings. */
void message_put_object(struct buf *out, const struct str_map *m);
