/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/image/packed.h"

#include <errno.h>
#include <unistd.h>
#include <zstd.h>

#include "base/os/io.h"
#include "base/core/mem.h"

#define WINDOW_LOG_MAX 23

struct image_packed {
	ZSTD_DStream *z;
	uint8_t out[128 << 10];
};

struct image_packed *image_packed_new(void)
{
	struct image_packed *p = XNEW(struct image_packed);
	p->z = ZSTD_createDStream();
	if (p->z)
		(void)ZSTD_DCtx_setParameter(p->z, ZSTD_d_windowLogMax, WINDOW_LOG_MAX);
	return p;
}

void image_packed_free(struct image_packed *p)
{
	if (!p)
		return;
	ZSTD_freeDStream(p->z);
	free(p);
}

int image_packed_write(struct image_packed *p, int fd, const uint8_t *data, size_t n, int64_t *size)
{
	ZSTD_inBuffer in = { data, n, 0 };
	ZSTD_outBuffer out = { p->out, sizeof(p->out), 0 };
	if (!p->z)
		return -ENOMEM;
	/* A full buffer can mean that more of the same input is left inside. */
	while (in.pos < in.size || out.pos == out.size) {
		out.pos = 0;
		if (ZSTD_isError(ZSTD_decompressStream(p->z, &out, &in)))
			return MESH_E_CORRUPT;
		int rc = write_all(fd, p->out, out.pos);
		if (rc)
			return rc;
		*size += (int64_t)out.pos;
	}
	return 0;
}
