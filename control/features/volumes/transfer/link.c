/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each direction has a window, so a program that is busy for minutes never keeps its daemon from reading. */
#include <sys/param.h>

#include "control/features/volumes/transfer/transfer_int.h"

#define WINDOW (4u << 20)
#define WINDOW_SLACK (1u << 20) /* A sender stops only after the piece that has filled the window. */
#define SILENT_TICKS 15
#define FRAME_BYTES (64u << 10) /* The receiver copies each frame, and malloc would map new pages for a larger one. */

static void send_window(struct link *l)
{
	struct buf b = { 0 };
	buf_put_u32(&b, (uint32_t)l->taken);
	(void)net_send(l->conn, NET_WINDOW, 1, b.data, b.len);
	buf_fini(&b);
	l->taken = 0;
}

bool link_send(struct link *l, const uint8_t *p, size_t n)
{
	for (size_t at = 0; l->conn && at < n; at += FRAME_BYTES)
		(void)net_send(l->conn, NET_DATA, 1, p + at,
		               MIN(n - at, FRAME_BYTES)); /* The window limits the queue. */
	l->in_flight += n;
	return l->in_flight < WINDOW;
}

void link_written(struct link *l, size_t n)
{
	l->queued -= n;
	l->taken += n;
	if (l->conn && l->taken >= WINDOW / 8)
		send_window(l);
}

static bool receive_data(struct link *l, const uint8_t *p, size_t n)
{
	if (!n || l->queued + n > WINDOW + WINDOW_SLACK)
		return false;

	if (l->job) {
		l->queued += n;
		volume_job_write(l->job, p, n);
	}
	return true;
}

static bool receive_window(struct link *l, const uint8_t *p, size_t n)
{
	if (n != sizeof(uint32_t))
		return false;

	struct rd r = rd_of(p, n);
	size_t taken = rd_u32(&r);
	if (taken > l->in_flight)
		return false;

	l->in_flight -= taken;
	if (l->job && l->in_flight < WINDOW)
		volume_job_resume(l->job);
	return true;
}

bool link_frame(struct link *l, uint16_t type, const uint8_t *p, size_t n)
{
	l->silent_ticks = 0;

	switch (type) {
	case NET_DATA:
		return receive_data(l, p, n);
	case NET_WINDOW:
		return receive_window(l, p, n);
	default:
		return false;
	}
}

bool link_tick(struct link *l)
{
	if (l->conn)
		send_window(l);

	l->silent_ticks++;
	return l->silent_ticks <= SILENT_TICKS;
}
