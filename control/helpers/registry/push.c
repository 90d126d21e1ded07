/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/push.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <zlib.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/core/sha256.h"

#define MAX_CONFIG (4u << 20)
#define MAX_REFUSAL (64u << 10) /* bytes of an answer that asks for credentials */
#define GZIP_MODE "wb4e"

enum { ARG_FILE, ARG_SHIM, ARG_CONFIG, ARG_LAYERS };
enum { LAYER_DIR, LAYER_RECIPE, LAYER_HASH, LAYER_BLOB, LAYER_SIZE, LAYER_ARGS };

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

static int write_gzip(int from, const char *path, struct mesh_err *err)
{
	static char piece[256 << 10];
	gzFile to = gzopen(path, GZIP_MODE);
	int rc = to ? 0 : -errno;
	for (ssize_t n; !rc && (n = read(from, piece, sizeof(piece)));)
		rc = n < 0 || !gzwrite(to, piece, (unsigned)n) ? -errno : 0;
	if (to && gzclose(to) && !rc)
		rc = -errno;
	return rc ? mesh_fail(err, rc, "cannot write '%s'", path) : 0;
}

/* Compresses the output of "mesh-layer tar" to the file path. The same layer always gives the same bytes. */
static int compress_layer(const char *shim, char *const *layer, const char *path, struct mesh_err *err)
{
	int out[2], errout[2], status = 0;
	char why[300] = "";
	pid_t pid = pipe2(out, O_CLOEXEC) || pipe2(errout, O_CLOEXEC) ? -1 : fork();
	if (pid < 0)
		return mesh_fail(err, -errno, "cannot start mesh-layer");
	if (pid == 0) {
		if (dup2(out[1], 1) >= 0 && dup2(errout[1], 2) >= 0)
			execl(shim, "mesh-layer", "tar", layer[LAYER_DIR], layer[LAYER_RECIPE], layer[LAYER_HASH],
			      NULL);
		perror(shim);
		_exit(127);
	}
	close(out[1]);
	close(errout[1]);
	int rc = write_gzip(out[0], path, err);
	close(out[0]);
	(void)!read(errout[0], why, sizeof(why) - 1); /* the status tells a failure, too */
	close(errout[0]);
	if ((waitpid(pid, &status, 0) < 0 || status) && !rc)
		rc = mesh_fail(err, MESH_E_NOT_FOUND, "%.*s", (int)strcspn(why, "\n"),
		               *why ? why : "mesh-layer failed");
	return rc;
}

static int put_blob(struct client *c, const void *data, size_t n, struct blob *out, struct mesh_err *err)
{
	sha256_text(data, n, out->digest);
	out->size = n;
	return client_put_blob(c, out->digest, data, n, err);
}

static int put_file(struct client *c, const char *path, struct blob *out, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	size_t n = (size_t)lseek(fd, 0, SEEK_END);
	void *data = fd < 0 ? MAP_FAILED : mmap(NULL, n, PROT_READ, MAP_PRIVATE, fd, 0);
	if (data == MAP_FAILED)
		return mesh_fail(err, -errno, "cannot read '%s'", path);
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

static int put_layer(struct client *c, char *const *args, char *const *layer, struct blob *out, struct mesh_err *err)
{
	snprintf(out->digest, sizeof(out->digest), "%s", layer[LAYER_BLOB]);
	out->size = strtoull(layer[LAYER_SIZE], NULL, 10);
	if (*out->digest && has_as_gzip(c, out->digest))
		return 0;
	int rc = compress_layer(args[ARG_SHIM], layer, args[ARG_FILE], err);
	return rc ? rc : put_file(c, args[ARG_FILE], out, err);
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

int push_image(struct client *c, const char *reference, char *const *args, struct mesh_err *err)
{
	struct buf config = { 0 };
	size_t n = 0;
	while (args[ARG_LAYERS + n])
		n++;
	n /= LAYER_ARGS;
	CLEAN_FREE struct blob *blobs = xcalloc(n + 1, sizeof(*blobs));
	c->pushes = true;
	int rc = fs_read(args[ARG_CONFIG], MAX_CONFIG, &config, err); /* first: the image may be removed meanwhile */
	for (size_t i = 0; i < n && !rc; i++) {
		char *const *layer = args + ARG_LAYERS + i * LAYER_ARGS;
		rc = put_layer(c, args, layer, &blobs[i], err);
		if (!rc) {
			printf("%s %zu\n", blobs[i].digest, blobs[i].size);
			fprintf(stderr, "%.12s: Pushed\n", layer[LAYER_HASH]);
		}
	}
	if (!rc)
		rc = put_blob(c, config.data, config.len, &blobs[n], err);
	buf_fini(&config);
	return rc ? rc : put_manifest(c, reference, blobs, n, err);
}
