/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Backups of a swarm. The first byte chooses: a header, a file as it is, or content that is sealed first. */
#include <stdlib.h>

#include "base/core/mem.h"
#include "control/net/sealed_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void read_all(const uint8_t *header, const uint8_t *p, size_t n, const uint8_t *want, size_t want_n)
{
	struct sealed_reader r;
	struct buf out = { 0 };
	struct mesh_err err = { 0 };
	sealed_reader_init(&r, header, seal_key_of(1));
	size_t half = n / 2;
	int rc = sealed_read(&r, p, half, &out, &err);
	if (!rc)
		rc = sealed_read(&r, p + half, n - half, &out, &err);
	if (!rc)
		rc = sealed_read_end(&r, &err);
	if (rc && !err.msg[0])
		abort();
	if (want && (rc || out.len != want_n || (want_n && memcmp(out.data, want, want_n) != 0)))
		abort();
	sealed_reader_fini(&r);
	buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct mesh_err err = { 0 };
	if (!n)
		return 0;
	unsigned how = *p++ % 3;
	n--;
	if (how < 2 && n < SEALED_HEADER_BYTES)
		return 0;
	if (how == 0) {
		if (sealed_check(p, &err) && !err.msg[0])
			abort();
	} else if (how == 1) {
		read_all(p, p + SEALED_HEADER_BYTES, n - SEALED_HEADER_BYTES, NULL, 0);
	} else {
		struct sealed_writer w;
		struct buf b = { 0 };
		sealed_writer_with(&w, seal_key_of(1));
		sealed_write(&w, p, n, true, &b);
		read_all(w.header, b.data, b.len, p, n);
		if (n) { /* a size that the input chose */
			b.data[0] = p[0];
			read_all(w.header, b.data, b.len, NULL, 0);
		}
		sealed_writer_fini(&w);
		buf_fini(&b);
	}
	return 0;
}
