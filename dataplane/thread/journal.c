/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/thread/journal.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/log.h"

#define JOURNAL_MIN (256 * 1024) /* the journal may grow by a snapshot's size and this before it is rewritten */
#define STATE_MAX (256u << 20)

void journal_init(struct journal *j, const char *state_dir)
{
	*j = (struct journal){ xasprintf("%s/dataplane.state", state_dir), .fd = -1 };
}

static void close_file(struct journal *j)
{
	if (j->fd >= 0)
		close(TAKE_FD(j->fd));
}

void journal_fini(struct journal *j)
{
	close_file(j);
	free(j->path);
}

static void put_framed(struct buf *b, const struct dp_delta *delta)
{
	struct buf body = { 0 };
	sch_encode(&dp_delta_schema, delta, &body);
	buf_put_u32(b, (uint32_t)body.len);
	buf_put(b, body.data, body.len);
	buf_fini(&body);
}

/* False at the end, or at a delta that a full disk or a kill cut short. */
static bool load_one(struct desired *desired, struct rd *r)
{
	size_t n = rd_u32(r);
	const uint8_t *p = rd_left(r) >= n && n ? rd_bytes(r, n) : NULL;
	struct dp_delta *delta = sch_new(&dp_delta_schema);
	if (!p || sch_decode(&dp_delta_schema, delta, p, n) || (!desired->whole && !delta->snapshot)) {
		dp_delta_free(delta);
		return false;
	}
	desired_apply(desired, delta);
	return true;
}

void journal_load(const struct journal *j, struct desired *desired)
{
	struct stat st;
	CLEAN_CLOSE int fd = open(j->path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) < 0 || st.st_size <= 0 || st.st_size > (off_t)STATE_MAX)
		return;

	CLEAN_FREE uint8_t *p = xcalloc(1, (size_t)st.st_size);
	struct rd r = rd_of(p, (size_t)st.st_size);
	bool complete = read(fd, p, (size_t)st.st_size) == st.st_size;
	while (complete && rd_left(&r))
		complete = load_one(desired, &r);
	if (!complete)
		log_warn("the saved network state is damaged, waiting for a manager path=%s", j->path);
}

struct writing {
	int fd;
	size_t bytes;
	bool ok;
};

static void on_piece(void *arg, const struct buf *piece)
{
	struct writing *w = arg;
	w->ok = w->ok && write(w->fd, piece->data, piece->len) == (ssize_t)piece->len;
	w->bytes += piece->len;
}

/* Writes the first frame of the empty file. */
static bool write_snapshot(struct journal *j, const struct desired *desired)
{
	uint32_t length;
	struct writing w = { .fd = j->fd, .ok = lseek(j->fd, sizeof(length), SEEK_SET) > 0 };

	desired_encode(desired, on_piece, &w);
	j->left = sizeof(length) + w.bytes + JOURNAL_MIN;
	length = htole32((uint32_t)w.bytes);
	return w.ok && pwrite(j->fd, &length, sizeof(length), 0) == sizeof(length);
}

static void save(struct journal *j, const struct desired *desired)
{
	CLEAN_FREE char *tmp = xasprintf("%s.tmp", j->path);
	if (!desired->whole)
		return;

	close_file(j);
	j->fd = open(tmp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (j->fd < 0 || !write_snapshot(j, desired) || rename(tmp, j->path) < 0) {
		log_warn("cannot save the network state path=%s error=%s", j->path, strerror(errno));
		close_file(j);
		(void)unlink(j->path); /* none is better than one older than the kernel's state */
	}
}

void journal_apply(struct journal *j, struct desired *desired, struct dp_delta *delta)
{
	struct buf b = { 0 };
	bool append = !delta->snapshot && j->fd >= 0;

	if (append)
		put_framed(&b, delta);
	desired_apply(desired, delta);
	append = append && b.len < j->left && write(j->fd, b.data, b.len) == (ssize_t)b.len;
	j->left -= append ? b.len : 0;
	if (!append)
		save(j, desired);
	buf_fini(&b);
}
