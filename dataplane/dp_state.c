/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * STATE/dataplane.state: a snapshot, then every delta since, each behind its length. A delta is saved before it is
 * applied to the kernel, so that a restarted daemon never takes the kernel back to an older state. No fsync: no task
 * survives a power loss.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/log.h"
#include "dataplane/dp_int.h"

#define JOURNAL_MIN (256 * 1024) /* the journal may grow by a snapshot's size and this before it is rewritten */
#define STATE_MAX (256u << 20)

static void state_path(const struct dp *d, const char *suffix, char out[512])
{
	snprintf(out, 512, "%s/dataplane%s", d->state_dir, suffix);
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
static bool load_one(struct dp *d, struct rd *r)
{
	size_t n = rd_u32(r);
	const uint8_t *p = rd_left(r) >= n && n ? rd_bytes(r, n) : NULL;
	struct dp_delta *delta = sch_new(&dp_delta_schema);
	if (!p || sch_decode(&dp_delta_schema, delta, p, n) || (!d->desired.whole && !delta->snapshot)) {
		dp_delta_free(delta);
		return false;
	}
	desired_apply(&d->desired, delta);
	return true;
}

void dp_state_load(struct dp *d)
{
	char path[512];
	struct stat st;
	state_path(d, ".state", path);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) < 0 || st.st_size <= 0 || st.st_size > (off_t)STATE_MAX)
		return;
	CLEAN_FREE uint8_t *p = xcalloc(1, (size_t)st.st_size);
	struct rd r = rd_of(p, (size_t)st.st_size);
	bool complete = read(fd, p, (size_t)st.st_size) == st.st_size;
	while (complete && rd_left(&r))
		complete = load_one(d, &r);
	if (!complete)
		log_warn("the saved network state is damaged, waiting for a manager path=%s", path);
}

static void state_save(struct dp *d)
{
	char path[512], tmp[512];
	struct buf b = { 0 }, body = { 0 };
	if (!d->desired.whole)
		return;
	desired_encode(&d->desired, &body);
	buf_put_u32(&b, (uint32_t)body.len);
	buf_put(&b, body.data, body.len);
	buf_fini(&body);
	state_path(d, ".state", path);
	state_path(d, ".state.tmp", tmp);
	if (d->journal >= 0)
		close(d->journal);
	d->journal = open(tmp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_APPEND, 0600);
	if (d->journal < 0 || write(d->journal, b.data, b.len) != (ssize_t)b.len || rename(tmp, path) < 0) {
		log_warn("cannot save the network state path=%s error=%s", path, strerror(errno));
		if (d->journal >= 0)
			close(d->journal);
		d->journal = -1;
		(void)unlink(path); /* none is better than one older than the kernel's state */
	}
	d->journal_left = b.len + JOURNAL_MIN;
	buf_fini(&b);
}

void dp_state_apply(struct dp *d, struct dp_delta *delta)
{
	struct buf b = { 0 };
	bool append = !delta->snapshot && d->journal >= 0;
	if (append)
		put_framed(&b, delta);
	desired_apply(&d->desired, delta);
	append = append && b.len < d->journal_left && write(d->journal, b.data, b.len) == (ssize_t)b.len;
	d->journal_left -= append ? b.len : 0;
	if (!append)
		state_save(d);
	buf_fini(&b);
}
