/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <string.h>
#include <unistd.h>

#include "base/os/io.h"
#include "control/features/volumes/helpers/message.h"
#include "control/features/volumes/helpers/tree.h"

#define FLUSH_BYTES (128 << 10)
#define RECORD_ROOM (16 << 20)

static struct {
	uint8_t buf[FLUSH_BYTES + sizeof(struct message_head) + MESSAGE_MAX];
	size_t len;
} out;
static struct {
	uint8_t buf[2 * MESSAGE_MAX];
	size_t at, len;
} in;
static int record_fd = -1;

void channel_record(int fd)
{
	record_fd = fd;
}

bool channel_recorded(void)
{
	return record_fd >= 0;
}

static void add_to_record(const void *p, size_t n)
{
	if (record_fd < 0)
		return;

	if (!tree_has_room(record_fd, RECORD_ROOM) || write_all(record_fd, p, n)) {
		(void)!ftruncate(record_fd, 0); /* This only frees space. */
		record_fd = -1;
	}
}

[[noreturn]] static void fail_peer_gone(void)
{
	tree_stop(VOLUME_EXIT_CUT, "the other end of the copy has gone");
}

void channel_refuse(void)
{
	tree_stop(VOLUME_EXIT_FAILED, "the other node sent a message that this one cannot read");
}

void channel_flush(void)
{
	if (write_all(STDOUT_FILENO, out.buf, out.len))
		fail_peer_gone();
	out.len = 0;
}

static void append(const void *p, size_t n)
{
	if (n)
		memcpy(out.buf + out.len, p, n);
	out.len += n;
}

void channel_put(enum message_type type, const void *fixed, size_t n, const void *rest, size_t rest_size)
{
	struct message_head head = { type, (uint32_t)(n + rest_size) };
	append(&head, sizeof(head));
	append(fixed, n);
	append(rest, rest_size);

	if (out.len >= FLUSH_BYTES)
		channel_flush();
}

static const uint8_t *take(size_t n)
{
	if (in.len - in.at < n) {
		memmove(in.buf, in.buf + in.at, in.len - in.at);
		in.len -= in.at;
		in.at = 0;
	}

	while (in.len - in.at < n) {
		ssize_t got = read(STDIN_FILENO, in.buf + in.len, sizeof(in.buf) - in.len);
		if (got <= 0)
			fail_peer_gone();
		add_to_record(in.buf + in.len, (size_t)got);
		in.len += (size_t)got;
	}

	in.at += n;
	return in.buf + in.at - n;
}

void channel_get(struct message *m)
{
	struct message_head head;
	memcpy(&head, take(sizeof(head)), sizeof(head));
	if (head.size > MESSAGE_MAX)
		channel_refuse();

	const uint8_t *body = take(head.size);
	if (!message_decode(head.type, body, head.size, m))
		channel_refuse();
}
