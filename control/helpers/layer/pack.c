/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/pack.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <zstd.h>

#include "base/os/confine.h"
#include "base/os/io.h"

#define LEVEL 2 /* the fastest that is as small as the gzip of registries */

static pid_t packer;

/* Returns the exit status. */
static int pack(int from)
{
	static char raw[128 << 10], packed[128 << 10];
	ZSTD_CStream *z = ZSTD_createCStream();
	ssize_t n;
	if (!z || ZSTD_isError(ZSTD_initCStream(z, LEVEL)))
		return 1;
	do {
		n = read(from, raw, sizeof(raw));
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return 1;
		ZSTD_inBuffer in = { raw, (size_t)n, 0 };
		size_t left;
		do {
			ZSTD_outBuffer out = { packed, sizeof(packed), 0 };
			left = ZSTD_compressStream2(z, &out, &in, n ? ZSTD_e_continue : ZSTD_e_end);
			if (ZSTD_isError(left) || write_all(1, packed, out.pos))
				return 1;
		} while (n ? in.pos < in.size : left > 0);
	} while (n);
	return 0;
}

int pack_begin(void)
{
	int p[2];
	if (pipe2(p, O_CLOEXEC))
		return errno;
	(void)fcntl(p[1], F_SETPIPE_SZ, 1 << 20); /* both processes work at the same time */
	packer = fork();
	if (packer == 0) {
		close(p[1]);
		confine(&(struct confine){ .name = "mesh-pipe", .user = CONFINE_FILES });
		_exit(pack(p[0]));
	}
	close(p[0]);
	int rc = packer < 0 || dup2(p[1], 1) < 0 ? errno : 0;
	close(p[1]);
	return rc;
}

int pack_end(void)
{
	int status;
	close(1);
	if (waitpid(packer, &status, 0) < 0)
		return errno;
	return status ? EIO : 0;
}
