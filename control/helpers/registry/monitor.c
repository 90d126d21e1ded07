/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/monitor.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/os/channel.h"
#include "base/os/spawn.h"
#include "control/helpers/registry/archive.h"
#include "control/helpers/registry/folder.h"

struct answer {
	int value;
	struct mesh_err err;
};

static int channel, shared; /* shared: a file in memory, for documents */

static bool shared_read(size_t n, struct buf *out)
{
	buf_clear(out);
	if (pread(shared, buf_reserve(out, n), n, 0) != (ssize_t)n)
		return false;
	out->len = n;
	return true;
}

static bool shared_write(const struct buf *b)
{
	return pwrite(shared, b->data, b->len, 0) == (ssize_t)b->len;
}

/* ---- the monitor ---- */

static int answer(const struct request *r, int *fd, struct mesh_err *err)
{
	CLEAN_BUF struct buf document = { 0 };
	switch (r->kind) {
	case REQUEST_HAS:
		return folder_has(r->hex);
	case REQUEST_STORED_MANIFEST:
	case REQUEST_STORED_CONFIG:
		return folder_read_stored(r->kind, r->hex, &document) && shared_write(&document) ? (int)document.len
		                                                                                 : 0;
	case REQUEST_LAYER:
		return folder_open_layer(r->hex, r->number, fd, err);
	case REQUEST_FORGET:
		folder_forget_layer(r->hex);
		return 0;
	case REQUEST_ARCHIVE:
		return archive_start((size_t)r->number, fd, err);
	case REQUEST_ARCHIVE_END:
		return archive_wait(err);
	default:
		return shared_read((size_t)r->number, &document) ? folder_put(r->kind, &document, err)
		                                                 : mesh_fail(err, -EIO, "cannot read a document");
	}
}

[[noreturn]] static void serve(pid_t child)
{
	struct request r;
	ssize_t n;
	(void)prctl(PR_SET_NAME, "mesh-monitor");
	while ((n = channel_receive(channel, &r, sizeof(r), NULL)) == sizeof(r) && request_is_valid(&r)) {
		struct answer a = { 0 };
		CLEAN_CLOSE int fd = -1;
		a.value = answer(&r, &fd, &a.err);
		if (channel_send(channel, &a, sizeof(a), &fd, fd >= 0))
			break;
	}
	if (n)
		(void)kill(child, SIGKILL);
	_exit(spawn_reap(child));
}

int monitor_start(struct mesh_err *err)
{
	int pair[2];
	shared = memfd_create("document", MFD_CLOEXEC);
	pid_t child = shared < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) ? -1 : fork();
	if (child < 0)
		return mesh_fail(err, -errno, "cannot start a process");
	channel = pair[!child];
	close(pair[!!child]);
	if (child)
		serve(child);
	return 0;
}

/* ---- the child ---- */

int monitor_ask(enum request_kind kind, const char *hex, int64_t number, int *fd, struct mesh_err *err)
{
	struct request r = { number, kind };
	struct answer a;
	int fds[CHANNEL_FDS_MAX];
	snprintf(r.hex, sizeof(r.hex), "%s", hex ? hex : "");
	if (!request_is_valid(&r))
		return mesh_fail(err, MESH_E_INVALID, "the image has an invalid digest or size");
	if (channel_send(channel, &r, sizeof(r), NULL, 0) || channel_receive(channel, &a, sizeof(a), fds) != sizeof(a))
		return mesh_fail(err, MESH_E_RUNTIME, "mesh-monitor has ended");
	if (fd)
		*fd = fds[0];
	if (a.value < 0 && err)
		*err = a.err;
	return a.value;
}

bool monitor_get(enum request_kind kind, const char *hex, struct buf *out)
{
	int n = monitor_ask(kind, hex, 0, NULL, NULL);
	return n > 0 && shared_read((size_t)n, out);
}

int monitor_put(enum request_kind kind, const struct buf *document, struct mesh_err *err)
{
	return shared_write(document) ? monitor_ask(kind, NULL, (int64_t)document->len, NULL, err)
	                              : mesh_fail(err, -errno, "cannot pass a document on");
}
