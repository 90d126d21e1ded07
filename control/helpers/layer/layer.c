/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/layer.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <nettle/sha2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/io.h"
#include "control/helpers/layer/feed.h"
#include "control/helpers/layer/implied.h"
#include "control/helpers/layer/oci_index.h"
#include "control/helpers/layer/pack.h"
#include "control/helpers/layer/recipe.h"
#include "control/helpers/layer/share.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/tar/get.h"
#include "control/helpers/tar/put.h"

static int fail(const char *what, const char *why)
{
	fprintf(stderr, "%s: %s\n", what, why);
	return 1;
}

/* Confines this process to the folder. It stays root, because the files there belong to any user. */
static int enter(const char *dir, unsigned flags, struct confine c)
{
	int fd = jail_open(AT_FDCWD, dir, flags);
	if (fd < 0 || !jail_enter(fd))
		return fail(dir, strerror(errno));
	close(fd);
	jail_forget_environment();
	c.name = "mesh-layer";
	c.has_root = true;
	confine(&c);
	return 0;
}

static int enter_to_read(const char *dir, uint64_t more_caps)
{
	return enter(dir, JAIL_READ_ONLY,
	             (struct confine){ .caps = JAIL_READ_CAPS | more_caps, .calls = JAIL_READ_CALLS });
}

static int enter_to_write(const char *dir, bool is_layer)
{
	static const struct confine_only share[] = { { "ioctl", 1, FIDEDUPERANGE }, { 0 } };
	return enter(dir, 0,
	             (struct confine){ .caps = JAIL_WRITE_CAPS | (is_layer ? JAIL_TRUSTED_CAP : 0),
	                               .calls = JAIL_WRITE_CALLS FEED_CALLS "openat2",
	                               .only = share,
	                               .threads = true });
}

/* For the commands that need only the files that they have opened. */
static void give_up_root(void)
{
	jail_forget_environment();
	confine(&(struct confine){ .name = "mesh-archive",
	                           .user = CONFINE_FILES,
	                           .counts_as_root = true,
	                           .calls = FEED_CALLS "pread64 pwrite64 ftruncate",
	                           .threads = true });
}

/* ---- unpack, extract, decompress ---------------------------------------------------------------- */

/* Unpacks the archive that the feed gives to dir. what: its name in messages. */
static int put_feed(const char *what, const char *dir, struct put_rules *rules, tar_frame_fn frame, char hash[65])
{
	char why[TAR_WHY] = "", broke[FEED_WHY] = "";
	umask(0);
	if (enter_to_write(dir, rules->layer))
		return 1;
	tar_from(feed_next, frame);
	int rc = put_archive(rules, why);
	if (rc && rc != EINVAL)
		return fail(what, why);
	/* If the archive ends too early, the cause may be an error of the file, which feed_end returns. */
	if (!rc || tar_is_cut()) {
		tar_drain();
		if (feed_end(hash, broke))
			return fail(what, broke);
	}
	return rc ? fail(what, why) : 0;
}

static int feed_file(const char *path)
{
	char why[FEED_WHY] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return fail(path, strerror(errno));
	return feed_start(fd, 0, -1, why) ? fail("archive", why) : 0;
}

static int extract(char **argv)
{
	char hash[65];
	return feed_file(argv[0]) || put_feed("archive", argv[1], &(struct put_rules){ 0 }, NULL, hash);
}

static int decompress(char **argv)
{
	char why[FEED_WHY], hash[65];
	const char *p;
	if (feed_file(argv[0]))
		return 1;
	FILE *to = fopen(argv[1], "we");
	if (!to)
		return fail(argv[1], strerror(errno));
	give_up_root();
	for (ssize_t n; (n = feed_next(&p)) > 0;)
		if (fwrite(p, (size_t)n, 1, to) != 1)
			break;
	if (ferror(to) | fclose(to))
		return fail(argv[1], strerror(errno));

	int rc = feed_end(hash, why);
	if (rc)
		return fail("archive", rc == ENODATA ? "unexpected end of file" : why);
	return 0;
}

static int unpack(char **argv)
{
	char broke[FEED_WHY] = "", hash[65];
	struct put_rules rules = {
		.layer = true, .stored = recipe_data, .whole = share_file, .directory = implied_note
	};
	const char *recipe = argv[4];
	int fd = open(argv[0], O_RDONLY | O_CLOEXEC);
	int to = open(recipe, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || to < 0)
		return fail(fd < 0 ? argv[0] : recipe, strerror(errno));
	if (argv[6])
		feed_grows(argv[6]);
	if (feed_start(fd, atoll(argv[1]), atoll(argv[2]), broke))
		return fail("layer", broke);
	int rc = recipe_begin(to);
	if (rc)
		return fail(recipe, strerror(rc));
	rc = implied_open(argv[3]);
	if (rc)
		return fail(argv[3], strerror(rc));
	share_open(argv[3]);
	if (put_feed("layer", argv[3], &rules, recipe_frame, hash))
		return 1;
	if (strcmp(argv[5], "-") && strcmp(hash, argv[5]))
		return fail("layer", "its content is not what the image's configuration says (diff_ids)");
	to = dup(to);
	rc = recipe_end();
	/*
	 * If the archive has a file twice, the data of the first is lost, and the archive cannot be written again. An
	 * empty recipe marks such a layer.
	 */
	if (!rc && rules.twice && ftruncate(to, 0))
		rc = errno;
	if (rc)
		return fail(recipe, strerror(rc));
	rc = implied_write();
	if (rc)
		return fail(argv[3], strerror(rc));
	printf("%lld %s\n", (long long)rules.bytes, hash);
	return 0;
}

/* ---- tar -------------------------------------------------------------------------------------- */

static int write_archive(int recipe, const char *wanted)
{
	char why[RECIPE_WHY], hash[65];
	uint8_t sum[SHA256_DIGEST_SIZE];
	struct sha256_ctx sha;
	const char *p;
	ssize_t n;
	if (recipe_open(recipe, why))
		return fail("layer", why);
	sha256_init(&sha);
	while ((n = recipe_read(&p, why)) > 0) {
		sha256_update(&sha, (size_t)n, (const uint8_t *)p);
		tar_data(p, (size_t)n);
	}
	if (n < 0)
		return fail("layer", why);
	tar_flush();
	sha256_digest(&sha, sizeof(sum), sum);
	hex_format(sum, sizeof(sum), hash);
	return strcmp(hash, wanted) ? fail("layer", "its files are not what they were") : 0;
}

static int archive(char **argv)
{
	int fd = open(argv[1], O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return fail(argv[1], strerror(errno));
	return enter_to_read(argv[0], 0) || write_archive(fd, argv[2]);
}

/* ---- save: a child process writes each layer, with the layer's directory as its root ------------ */

static void put_head(const char *name, int64_t size)
{
	static struct tar_entry e; /* with an initializer it would take room in the program's file */
	e.type = '0';
	e.mode = 0644;
	snprintf(e.name, sizeof(e.name), "%s", name);
	e.size = size;
	tar_put(&e);
}

static void member(const char *name, int64_t size)
{
	put_head(name, size);
	oci_index_member(name, size);
}

static void save_text(const char *name, const char *text)
{
	size_t n = strlen(text);
	member(name, (int64_t)n);
	tar_data(text, n);
	tar_pad((int64_t)n);
}

static int save_manifest(char *blobs, char *refs)
{
	char name[sizeof(OCI_BLOBS) + 64], *text = oci_index_add(blobs, refs, name);
	if (!text)
		return fail("manifest", "a part of the image is missing");
	save_text(name, text);
	free(text);
	return 0;
}

static void save_index(void)
{
	char *text = oci_index_text();
	if (!text)
		return;
	save_text("index.json", text);
	save_text("oci-layout", OCI_LAYOUT);
	free(text);
}

static int save_file(const char *name, const char *path)
{
	static char buf[64 << 10];
	struct stat st;
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st))
		return fail(path, strerror(errno));
	member(name, st.st_size);
	for (ssize_t n; (n = read(fd, buf, sizeof(buf))) > 0;)
		tar_data(buf, (size_t)n);
	tar_pad(st.st_size);
	close(fd);
	return 0;
}

static int put_layer(char **argv, int64_t *size)
{
	char why[RECIPE_WHY];
	int fd = open(argv[2], O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return fail("layer", strerror(errno));
	if (enter_to_read(argv[1], 0))
		return 1;
	*size = recipe_size(fd, why);
	if (*size < 0)
		return fail("layer", why);
	put_head(argv[0], *size);
	return write_archive(fd, argv[3]);
}

/* Only the child reads the recipe. It leaves the archive's size in shared memory. */
static int save_layer(char **argv)
{
	int status;
	int64_t *shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	tar_flush();
	pid_t pid = shared == MAP_FAILED ? -1 : fork();
	if (pid < 0)
		return fail("layer", strerror(errno));
	if (pid == 0)
		_exit(put_layer(argv, shared));
	if (waitpid(pid, &status, 0) < 0 || status || *shared < 0)
		return 1; /* the child has printed the error */
	oci_index_member(argv[0], *shared);
	tar_pad(*shared);
	return munmap(shared, sizeof(*shared));
}

static int save(int argc, char **argv)
{
	bool packed = !strcmp(argv[0], "-zstd");
	int rc = 0, fd = packed || !strcmp(argv[0], "-") ? 1 : open(argv[0], O_WRONLY | O_CREAT | O_TRUNC, 0600);
	if (fd < 0 || (fd != 1 && dup2(fd, 1) < 0))
		return fail(argv[0], strerror(errno));
	if (fd == 1)
		tar_data("0 0 0 0\0\0", 10);
	if (packed) {
		tar_flush();
		rc = pack_begin();
		if (rc)
			return fail("zstd", strerror(rc));
	}
	for (int i = 1; i < argc && !rc;) {
		if (!strcmp(argv[i], "text") && i + 2 < argc) {
			save_text(argv[i + 1], argv[i + 2]);
			i += 3;
		} else if (!strcmp(argv[i], "manifest") && i + 2 < argc) {
			rc = save_manifest(argv[i + 1], argv[i + 2]);
			i += 3;
		} else if (!strcmp(argv[i], "file") && i + 2 < argc) {
			rc = save_file(argv[i + 1], argv[i + 2]);
			i += 3;
		} else if (!strcmp(argv[i], "layer") && i + 4 < argc) {
			rc = save_layer(argv + i + 1);
			i += 5;
		} else {
			rc = fail("mesh-layer", "wrong arguments");
		}
	}
	if (!rc) {
		save_index();
		tar_end();
	}
	if (packed && pack_end())
		return fail("zstd", "the archive could not be written");
	return rc;
}

static int changes(char **argv)
{
	int fd = open(argv[1], O_WRONLY | O_CREAT | O_TRUNC, 0600);
	if (fd < 0 || dup2(fd, 1) < 0)
		return fail(argv[1], strerror(errno));
	if (enter_to_read(argv[0], JAIL_TRUSTED_CAP))
		return 1;
	get_changes(argv + 2);
	tar_end();
	return 0;
}

/* ---- list ------------------------------------------------------------------------------------- */

#define TAR_BLOCK_BYTES 512
#define EXPANDED_MAX (64LL << 30) /* holes cost the sender nothing, but they are read and hashed here */

static int list_fd, sparse_fd;
static int64_t list_at;

static ssize_t headers(const char **piece)
{
	static char buf[TAR_BLOCK_BYTES];
	ssize_t n = pread(list_fd, buf, sizeof(buf), list_at);
	*piece = buf;
	list_at += n > 0 ? n : 0;
	return n;
}

/* Writes a sparse member to the end of the file ARCHIVE LAYER_SPARSE. Returns its offset there, or -1 with why. */
static int64_t expand(const struct tar_entry *e, char why[TAR_WHY])
{
	static int64_t end;
	int64_t at = end;
	if (e->size > EXPANDED_MAX - at) {
		snprintf(why, TAR_WHY, "its sparse members have more than %lld GB", EXPANDED_MAX >> 30);
		return -1;
	}
	int rc = put_extents(e, sparse_fd, at, why);
	end += e->size;
	return rc ? -1 : at;
}

static int list(char **argv)
{
	static struct tar_entry e;
	char why[TAR_WHY], sparse[PATH_MAX];
	int next;
	list_fd = open(argv[0], O_RDONLY | O_CLOEXEC);
	if (list_fd < 0)
		return fail(argv[0], strerror(errno));
	snprintf(sparse, sizeof(sparse), "%s" LAYER_SPARSE, argv[0]);
	sparse_fd = open(sparse, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (sparse_fd < 0)
		return fail(sparse, strerror(errno));
	give_up_root();
	tar_from(headers, NULL);
	while ((next = tar_next(&e, why)) > 0) {
		int64_t end = list_at + (e.stored + TAR_BLOCK_BYTES - 1) / TAR_BLOCK_BYTES * TAR_BLOCK_BYTES;
		int64_t at = e.sparse ? expand(&e, why) : list_at;
		if (at < 0)
			break;
		printf("%c %lld %lld%c%s%c%s%c", e.sparse ? 'S' : e.type, (long long)at, (long long)e.size, 0, e.name,
		       0, e.link, 0);
		tar_skip();
		list_at = end;
	}
	return next ? fail("archive", why) : 0;
}

int layer_main(int argc, char **argv)
{
	closefrom(3);
	if ((argc == 8 || argc == 9) && !strcmp(argv[1], "unpack"))
		return unpack(argv + 2);
	if (argc == 4 && !strcmp(argv[1], "extract"))
		return extract(argv + 2);
	if (argc == 4 && !strcmp(argv[1], "decompress"))
		return decompress(argv + 2);
	if (argc == 5 && !strcmp(argv[1], "tar"))
		return archive(argv + 2);
	if (argc > 2 && !strcmp(argv[1], "save"))
		return save(argc - 2, argv + 2);
	if (argc >= 4 && !strcmp(argv[1], "changes"))
		return changes(argv + 2);
	if (argc == 3 && !strcmp(argv[1], "list"))
		return list(argv + 2);
	return fail("mesh-layer", "wrong arguments");
}
