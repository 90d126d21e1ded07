/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/push.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <zlib.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/core/sha256.h"
#include "control/helpers/registry/archive.h"
#include "control/helpers/registry/monitor.h"

#define MAX_CONFIG (4u << 20)
#define MAX_REFUSAL (64u << 10) /* bytes of an answer that asks for credentials */
#define GZIP_MODE "wb4e"

struct blob {
	char digest[72];
	size_t size;
};

/* The registry gets the first format that it takes. */
static const struct format {
	const char *manifest, *config, *layer;
} formats[] = {
	{ "application/vnd.docker.distribution.manifest.v2+json", "application/vnd.docker.container.image.v1+json",
	  "application/vnd.docker.image.rootfs.diff.tar.gzip" },
	{ "application/vnd.oci.image.manifest.v1+json", "application/vnd.oci.image.config.v1+json",
	  "application/vnd.oci.image.layer.v1.tar+gzip" },
};

static struct {
	char *const *args;
	size_t layers;
	struct buf config;
	int file; /* for one compressed layer */
} push;

int push_open(char *const *args, size_t layers, struct mesh_err *err)
{
	push.args = args;
	push.layers = layers;
	push.file = open(args[ARG_FILE], O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	return push.file < 0 ? mesh_fail(err, -errno, "cannot write '%s'", args[ARG_FILE])
	                     : fs_read(args[ARG_CONFIG], MAX_CONFIG, &push.config, err);
}

static int write_gzip(int from, struct mesh_err *err)
{
	static char piece[256 << 10];
	gzFile to =
		ftruncate(push.file, 0) || lseek(push.file, 0, SEEK_SET) ? NULL : gzdopen(dup(push.file), GZIP_MODE);
	int rc = to ? 0 : -errno;
	for (ssize_t n; !rc && (n = read(from, piece, sizeof(piece)));)
		rc = n < 0 || !gzwrite(to, piece, (unsigned)n) ? -errno : 0;
	if (to && gzclose(to) && !rc)
		rc = -errno;
	return rc ? mesh_fail(err, rc, "cannot write '%s'", push.args[ARG_FILE]) : 0;
}

/* The same layer always gives the same bytes. */
static int compress_layer(size_t layer, struct mesh_err *err)
{
	int archive, rc = monitor_ask(REQUEST_ARCHIVE, NULL, (int64_t)layer, &archive, err);
	if (rc)
		return rc;
	rc = write_gzip(archive, err);
	close(archive);
	return rc ? rc : monitor_ask(REQUEST_ARCHIVE_END, NULL, 0, NULL, err);
}

static int put_blob(struct client *c, const void *data, size_t n, struct blob *out, struct mesh_err *err)
{
	sha256_text(data, n, out->digest);
	out->size = n;
	return client_put_blob(c, out->digest, data, n, err);
}

static int put_file(struct client *c, struct blob *out, struct mesh_err *err)
{
	size_t n = (size_t)lseek(push.file, 0, SEEK_END);
	void *data = mmap(NULL, n, PROT_READ, MAP_PRIVATE, push.file, 0);
	if (data == MAP_FAILED)
		return mesh_fail(err, -errno, "cannot read '%s'", push.args[ARG_FILE]);
	int rc = put_blob(c, data, n, out, err);
	munmap(data, n);
	return rc;
}

/* The node does not know how a pulled layer was compressed, so the blob's first bytes are asked for. */
static bool has_as_gzip(struct client *c, const char *digest)
{
	CLEAN_FREE char *path = xasprintf("blobs/%s", digest);
	CLEAN_BUF struct buf b = { 0 };
	return !client_get(c, path, "Range: bytes=0-1", MAX_REFUSAL, &b, NULL, NULL) &&
	       !strncmp(buf_str(&b), "\x1f\x8b", 2);
}

static int put_layer(struct client *c, size_t i, char *const *layer, struct blob *out, struct mesh_err *err)
{
	snprintf(out->digest, sizeof(out->digest), "%s", layer[LAYER_BLOB]);
	out->size = strtoull(layer[LAYER_SIZE], NULL, 10);
	if (*out->digest && has_as_gzip(c, out->digest))
		return 0;
	int rc = compress_layer(i, err);
	return rc ? rc : put_file(c, out, err);
}

static void describe(struct buf *to, const char *type, const struct blob *b)
{
	buf_printf(to, "{\"mediaType\":\"%s\",\"size\":%zu,\"digest\":\"%s\"}", type, b->size, b->digest);
}

/* blobs: n layers, then the configuration. */
static void write_manifest(struct buf *to, const struct format *f, const struct blob *blobs, size_t n)
{
	buf_clear(to);
	buf_printf(to, "{\"schemaVersion\":2,\"mediaType\":\"%s\",\"config\":", f->manifest);
	describe(to, f->config, &blobs[n]);
	buf_puts(to, ",\"layers\":[");
	for (size_t i = 0; i < n; i++) {
		buf_puts(to, i ? "," : "");
		describe(to, f->layer, &blobs[i]);
	}
	buf_puts(to, "]}");
}

static int put_manifest(struct client *c, const char *reference, const struct blob *blobs, size_t n,
                        struct mesh_err *err)
{
	CLEAN_BUF struct buf manifest = { 0 };
	char digest[72];
	int rc = MESH_E_UNSUPPORTED;
	for (size_t i = 0; i < ARRAY_SIZE(formats) && rc == MESH_E_UNSUPPORTED; i++) {
		write_manifest(&manifest, &formats[i], blobs, n);
		rc = client_put_manifest(c, reference, formats[i].manifest, &manifest, err);
	}
	sha256_text(manifest.data, manifest.len, digest);
	printf("%s %zu\n", digest, manifest.len);
	return rc == MESH_E_UNSUPPORTED ? MESH_E_NOT_FOUND : rc;
}

int push_image(struct client *c, const char *reference, struct mesh_err *err)
{
	size_t n = push.layers;
	CLEAN_FREE struct blob *blobs = xcalloc(n + 1, sizeof(*blobs));
	int rc = 0;
	for (size_t i = 0; i < n && !rc; i++) {
		char *const *layer = push.args + ARG_LAYERS + i * LAYER_ARGS;
		rc = put_layer(c, i, layer, &blobs[i], err);
		if (!rc) {
			printf("%s %zu\n", blobs[i].digest, blobs[i].size);
			fprintf(stderr, "%.12s: Pushed\n", layer[LAYER_HASH]);
		}
	}
	if (!rc)
		rc = put_blob(c, push.config.data, push.config.len, &blobs[n], err);
	return rc ? rc : put_manifest(c, reference, blobs, n, err);
}
