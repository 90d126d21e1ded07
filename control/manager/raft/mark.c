/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/raft/mark.h"

#include <fcntl.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/manager/raft/crc32c.h"

#define MARK_BYTES_MAX 512

static const char magic[8] = "MSHMARK";

/* Batch numbers wrap around; 0 is the end of a log without any. */
static bool ends_before(const struct wal_end *log, const struct wal_end *mark)
{
	if (!log->batch)
		return mark->batch != 0;
	if (log->batch != mark->batch)
		return mark->batch && (int32_t)(log->batch - mark->batch) < 0;
	return log->last < mark->last || log->term < mark->term || (log->term == mark->term && log->vote != mark->vote);
}

bool raft_mark_lost(const struct raft_mark *m, uint64_t cluster, uint64_t member, const struct wal_end *end,
                    bool had_log)
{
	if (m->cluster == cluster && m->member == member)
		return m->lost || ends_before(end, &m->end);
	for (size_t i = 0; m->cluster == cluster && i < MARK_FORMER; i++)
		if (m->former[i] == member)
			return true;
	/* The mark may be gone too. A snapshot without a batch is what is left of a log. */
	return !end->batch && (had_log || end->last);
}

void raft_mark_take(struct raft_mark *m, uint64_t cluster, uint64_t member)
{
	struct raft_mark was = *m;
	if (was.cluster == cluster && was.member == member)
		return;
	*m = (struct raft_mark){ .cluster = cluster, .member = member };
	if (was.cluster != cluster)
		return;
	m->former[0] = was.member;
	memcpy(m->former + 1, was.former, sizeof(m->former) - sizeof(*m->former));
}

/* ---- the format ---- */

void raft_mark_encode(const struct raft_mark *m, struct buf *out)
{
	CLEAN_BUF struct buf body = { 0 };
	buf_put_u32(&body, m->end.batch);
	buf_put_u64(&body, m->end.last);
	buf_put_u64(&body, m->end.term);
	buf_put_u64(&body, m->end.vote);
	buf_put_u64(&body, m->cluster);
	buf_put_u64(&body, m->member);
	for (size_t i = 0; i < MARK_FORMER; i++)
		buf_put_u64(&body, m->former[i]);
	buf_put_u8(&body, m->lost);
	buf_put(out, magic, sizeof(magic));
	buf_put_u32(out, crc32c(0, body.data, body.len));
	buf_put(out, body.data, body.len);
}

struct raft_mark raft_mark_decode(const void *p, size_t n)
{
	struct raft_mark m = { 0 };
	if (n < sizeof(magic) || memcmp(p, magic, sizeof(magic)) != 0)
		return m;
	struct rd r = rd_of((const uint8_t *)p + sizeof(magic), n - sizeof(magic));
	uint32_t crc = rd_u32(&r);
	const uint8_t *body = r.p;
	m.end.batch = rd_u32(&r);
	m.end.last = rd_u64(&r);
	m.end.term = rd_u64(&r);
	m.end.vote = rd_u64(&r);
	m.cluster = rd_u64(&r);
	m.member = rd_u64(&r);
	for (size_t i = 0; i < MARK_FORMER; i++)
		m.former[i] = rd_u64(&r);
	m.lost = rd_u8(&r);
	return !r.bad && crc == crc32c(0, body, (size_t)(r.p - body)) ? m : (struct raft_mark){ 0 };
}

/* ---- the file ---- */

struct raft_mark raft_mark_read(const char *dir)
{
	CLEAN_FREE char *path = xasprintf("%s.mark", dir);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	uint8_t bytes[MARK_BYTES_MAX];
	ssize_t n = fd < 0 ? 0 : read(fd, bytes, sizeof(bytes));
	return raft_mark_decode(bytes, n > 0 ? (size_t)n : 0);
}

/* The first write and those that are synced replace the file. The others write over it, which needs no space. */
static int put(const char *dir, int *fd, const struct buf *b, bool sync, struct mesh_err *err)
{
	if (*fd >= 0 && !sync && pwrite(*fd, b->data, b->len, 0) == (ssize_t)b->len)
		return 0;
	CLEAN_FREE char *path = xasprintf("%s.mark", dir);
	int rc = fs_write(path, b->data, b->len, 0600, FS_SYNC, err);
	if (*fd >= 0)
		close(*fd);
	*fd = open(path, O_WRONLY | O_CLOEXEC);
	return rc;
}

int raft_mark_write(const char *dir, int *fd, const struct raft_mark *m, bool sync, struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };
	raft_mark_encode(m, &b);
	return put(dir, fd, &b, sync, err);
}

void raft_mark_remove(const char *dir)
{
	CLEAN_FREE char *path = xasprintf("%s.mark", dir);
	(void)unlink(path); /* if it stays, the member still counts as one that has lost its log */
}
