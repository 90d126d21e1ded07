/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/logs/sender.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/eventfd.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/agent/logs/connection.h"

#define BATCH_BYTES (64u << 10)
#define RETRY_MIN_NS (100 * NS_PER_MS)
#define RETRY_MAX_NS (10 * NS_PER_SEC)
#define SLOW_NS (5 * NS_PER_SEC)
#define WARN_EVERY_NS (60 * NS_PER_SEC)

/* Messages that are sent, or sent again, together. */
struct batch {
	struct buf bytes;
	size_t messages;
	uint64_t records; /* those of the messages that are the container's */
	uint64_t last;    /* the number of the last record that it deals with */
	char ack[MESSAGE_ACK_ID + 1];
};

struct sender {
	struct sender_conf conf;
	char *file, *name, *address;
	struct md_driver driver;
	struct md_log_receiver to; /* borrows from driver */
	struct message_format format;
	int wake_fd;
	atomic_int phase;
	pthread_mutex_t lock;
	char *trouble; /* written by the sender's thread under lock */

	/* The sender's thread alone uses the rest. */
	struct patience patience;
	struct connection *connection;
	struct log_reader reader;
	struct log_rec next;
	bool has_next;
	struct message_piece piece[2];
	struct batch batch;
	uint64_t done, saved; /* the number of the last record that is sent or dropped; the one in the file */
	uint64_t unreported;  /* dropped records that the daemon's log has yet to name */
	int64_t saved_ns, warned_ns;
	int64_t waits_since_ns, removed_ns;
};

/* ---- the position ---- */

static int position_open(const char *file, int flags)
{
	CLEAN_FREE char *path = xasprintf("%.*s/sent", (int)(strrchr(file, '/') - file), file);
	return open(path, flags | O_CLOEXEC, 0600);
}

static uint64_t position_read(const char *file)
{
	char text[24] = "";
	CLEAN_CLOSE int fd = position_open(file, O_RDONLY);
	return fd >= 0 && read(fd, text, sizeof(text) - 1) > 0 ? strtoull(text, NULL, 10) : 0;
}

/* If this fails, a later sender repeats lines. */
static void position_save(struct sender *s)
{
	if (s->saved == s->done)
		return;
	CLEAN_CLOSE int fd = position_open(s->file, O_WRONLY | O_CREAT);
	if (fd >= 0 && dprintf(fd, "%020llu\n", (unsigned long long)s->done) > 0)
		s->saved = s->done;
	s->saved_ns = clock_mono_ns();
}

uint64_t sender_unsent(const char *file)
{
	uint64_t last = log_last_number(file), sent = position_read(file);
	return last > sent ? last - sent : 0;
}

uint64_t sender_next_number(const char *file)
{
	return position_read(file) + sender_unsent(file) + 1;
}

/* ---- what the operator is told ---- */

/* why NULL: the receiver takes lines. */
static void set_trouble(struct sender *s, const char *why)
{
	char *now = why ? xasprintf("%s: %s", s->address, why) : NULL;
	if (why && !streq(now, s->trouble))
		log_warn("a log's receiver takes nothing; lines wait on this node container=%s receiver=%s "
		         "reason=\"%s\"",
		         s->name, s->address, why);
	if (why && !s->trouble)
		s->conf.counts->failing++;
	if (!why && s->trouble)
		s->conf.counts->failing--;
	pthread_mutex_lock(&s->lock);
	free(s->trouble);
	s->trouble = now;
	pthread_mutex_unlock(&s->lock);
}

char *sender_trouble(struct sender *s)
{
	pthread_mutex_lock(&s->lock);
	char *why = s->trouble ? xstrdup(s->trouble) : NULL;
	pthread_mutex_unlock(&s->lock);
	return why;
}

static void report_drops(struct sender *s)
{
	if (!s->unreported)
		return;
	log_warn("lines of a log were dropped before they could be sent container=%s receiver=%s lines=%llu", s->name,
	         s->address, (unsigned long long)s->unreported);
	s->unreported = 0;
	s->warned_ns = clock_mono_ns();
}

static void count_drops(struct sender *s, uint64_t n)
{
	s->conf.counts->dropped += n;
	s->unreported += n;
	if (!s->warned_ns || clock_mono_ns() - s->warned_ns > WARN_EVERY_NS)
		report_drops(s);
}

/* ---- reading ---- */

static bool read_behind(struct sender *s, uint64_t number)
{
	while (log_reader_next_piece(&s->reader, &s->next))
		if (s->next.number > number)
			return true;
	return false;
}

/* Finds the record that follows number, or the first one behind a gap. */
static bool peek(struct sender *s, uint64_t number)
{
	if (s->has_next)
		return true;
	s->has_next = read_behind(s, number);
	/* A reader may miss a file that is being renamed, or begin too late: only a gap from the oldest file on counts. */
	if (s->has_next && s->next.number > number + 1) {
		log_reader_close(&s->reader);
		log_reader_open(&s->reader, NULL, s->file, -1);
		s->has_next = read_behind(s, number);
	}
	return s->has_next;
}

static void add_gap(struct sender *s)
{
	char text[160];
	uint64_t lost = s->next.number - 1 - s->batch.last;
	struct log_rec notice = { .time_ns = s->next.time_ns, .stream = 2, .full = true, .text = text };
	notice.n = (size_t)snprintf(text, sizeof(text),
	                            "(%llu lines are gone: the node could not keep them until they were sent; see "
	                            "--log-opt cache-max-size)",
	                            (unsigned long long)lost);
	count_drops(s, lost);
	s->piece[0] = s->piece[1] = (struct message_piece){ 0 };
	s->batch.messages += message_put(&s->format, &notice, s->piece[0], &s->batch.bytes);
	s->batch.last += lost;
}

static void add_record(struct sender *s)
{
	const struct log_rec *r = &s->next;
	struct message_piece *piece = &s->piece[r->stream - 1];
	if (!r->full && !piece->first)
		piece->first = r->number;
	piece->ordinal++;
	bool put = message_put(&s->format, r, *piece, &s->batch.bytes);
	if (r->full)
		*piece = (struct message_piece){ 0 };
	s->batch.messages += put;
	s->batch.records += put;
	s->batch.last = r->number;
	s->has_next = false;
}

/* False: there is nothing new. */
static bool fill_batch(struct sender *s)
{
	struct batch *b = &s->batch;
	bool single = s->to.transport == MD_LOG_UDP || s->to.transport >= MD_LOG_UNIXGRAM;
	buf_clear(&b->bytes);
	*b = (struct batch){ .bytes = b->bytes, .last = s->done };
	while (b->bytes.len < (single ? 1 : BATCH_BYTES) && peek(s, b->last)) {
		if (s->next.number > b->last + 1)
			add_gap(s);
		else
			add_record(s);
	}
	if (s->to.ack && b->messages)
		message_batch(&s->format, &b->bytes, b->messages, b->last, b->ack);
	return b->last > s->done;
}

/* ---- sending ---- */

static bool stopped(const struct sender *s)
{
	return poll(&(struct pollfd){ s->conf.stop_fd, POLLIN, 0 }, 1, 0) > 0;
}

static bool patience_ended(void *arg)
{
	struct sender *s = arg;
	int64_t now = clock_mono_ns();
	if (!s->trouble && now - s->waits_since_ns > SLOW_NS)
		set_trouble(s, "it is slow, or does not answer");
	if (s->phase != SENDER_REMOVED)
		return false;
	s->removed_ns = s->removed_ns ? s->removed_ns : now;
	return now - s->removed_ns >= s->conf.give_up_ns && now - s->waits_since_ns >= s->conf.give_up_ns;
}

static int write_datagrams(struct sender *s, struct mesh_err *err)
{
	CLEAN_BUF struct buf datagram = { 0 };
	size_t i = 0;
	int rc = 0;
	for (; !rc && message_datagram(&s->format, &s->batch.bytes, s->batch.last, i, &datagram); i++)
		rc = connection_write(s->connection, datagram.data, datagram.len, err);
	return i ? rc : -EMSGSIZE;
}

static int try_batch(struct sender *s, struct mesh_err *err)
{
	if (s->connection && connection_stale(s->connection))
		connection_close(TAKE(s->connection));
	int rc = s->connection ? 0 : connection_open(&s->to, &s->patience, &s->connection, err);
	if (rc)
		return rc;
	if (connection_has_datagrams(s->connection))
		return write_datagrams(s, err);
	rc = connection_write(s->connection, s->batch.bytes.data, s->batch.bytes.len, err);
	return rc || !s->to.ack ? rc : connection_expect(s->connection, s->batch.ack, err);
}

/* Tries until it succeeds. False: the sender must end. */
static bool send_batch(struct sender *s)
{
	int64_t pause_ns = s->to.retry_ns > RETRY_MIN_NS ? s->to.retry_ns : RETRY_MIN_NS;
	s->waits_since_ns = clock_mono_ns();
	for (;;) {
		struct mesh_err err = { 0 };
		int rc = try_batch(s, &err);
		if (rc == -EMSGSIZE)
			count_drops(s, s->batch.records);
		else if (!rc)
			s->conf.counts->sent += s->batch.records;
		if (!rc || rc == -EMSGSIZE)
			break;
		connection_close(TAKE(s->connection));
		if (rc == MESH_E_CLOSED)
			return false;
		set_trouble(s, mesh_err_text(&err, rc));
		position_save(s);
		if (patience_wait(&s->patience, -1, 0, pause_ns) == MESH_E_CLOSED)
			return false;
		pause_ns = pause_ns * 2 <= RETRY_MAX_NS ? pause_ns * 2 : pause_ns;
	}
	if (s->trouble) {
		log_info("a log's receiver takes lines again container=%s receiver=%s", s->name, s->address);
		set_trouble(s, NULL);
	}
	return true;
}

/* ---- the thread ---- */

static void await_lines(struct sender *s)
{
	struct pollfd f[2] = { { s->conf.stop_fd, POLLIN, 0 }, { s->wake_fd, POLLIN, 0 } };
	eventfd_t count;
	bool unsaved = s->saved != s->done || s->unreported;
	if (!poll(f, 2, unsaved ? 1000 : -1)) {
		position_save(s);
		count_drops(s, 0);
	}
	(void)eventfd_read(s->wake_fd, &count);
}

static void send_all(struct sender *s)
{
	while (!stopped(s)) {
		bool last_round = s->phase != SENDER_FOLLOW; /* before the read, so that no last line is missed */
		if (!fill_batch(s)) {
			if (last_round)
				return;
			await_lines(s);
			continue;
		}
		if (s->batch.messages && !send_batch(s))
			return;
		s->done = s->batch.last;
		if (clock_mono_ns() - s->saved_ns > NS_PER_SEC)
			position_save(s);
	}
}

void sender_run(struct sender *s)
{
	s->batch.last = s->done = s->saved = position_read(s->file);
	s->has_next = false;
	log_reader_open(&s->reader, NULL, s->file, s->done ? (int64_t)sender_unsent(s->file) + 100 : -1);
	send_all(s);
	if (s->phase == SENDER_REMOVED) {
		uint64_t last = log_last_number(s->file);
		uint64_t unread = last > s->batch.last ? last - s->batch.last : 0;
		count_drops(s, unread + (s->batch.last > s->done ? s->batch.records : 0));
		s->done = s->batch.last + unread;
	}
	position_save(s);
	report_drops(s);
	set_trouble(s, NULL);
	connection_close(TAKE(s->connection));
	log_reader_close(&s->reader);
}

/* ---- for the owner ---- */

int sender_new(const struct sender_conf *c, struct sender **out, struct mesh_err *err)
{
	struct sender *s = XNEW(struct sender);
	s->conf = *c;
	s->file = xstrdup(c->file);
	s->name = xstrdup(c->source->name);
	s->patience = (struct patience){ c->stop_fd, patience_ended, s };
	pthread_mutex_init(&s->lock, NULL);
	sch_copy(&md_driver_schema, &s->driver, c->driver);
	s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	int rc = s->wake_fd < 0 ? mesh_fail(err, -errno, "eventfd") : md_log_receiver_parse(&s->driver, &s->to, err);
	if (!rc)
		rc = message_format_init(&s->format, c->driver, c->source, getpid(), err);
	if (rc) {
		sender_free(s);
		return rc;
	}
	s->address = s->to.transport >= MD_LOG_UNIX ? xstrdup(s->to.host)
	             : strchr(s->to.host, ':')      ? xasprintf("[%s]:%u", s->to.host, s->to.port)
	                                            : xasprintf("%s:%u", s->to.host, s->to.port);
	*out = s;
	return 0;
}

void sender_wake(struct sender *s)
{
	(void)eventfd_write(s->wake_fd, 1);
}

void sender_set_phase(struct sender *s, enum sender_phase phase)
{
	s->phase = phase;
	sender_wake(s);
}

void sender_free(struct sender *s)
{
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	pthread_mutex_destroy(&s->lock);
	message_format_fini(&s->format);
	sch_clear(&md_driver_schema, &s->driver);
	buf_fini(&s->batch.bytes);
	free(s->file);
	free(s->name);
	free(s->address);
	free(s);
}
