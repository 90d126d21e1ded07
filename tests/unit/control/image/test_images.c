/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The image store against the real skopeo and umoci, archives made by tests/images/build.sh, and a real registry. */
#include "tests/support/images_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/os/syscalls.h"
#include "control/image/packed.h"
#include "control/image/images_int.h"

static void an_archive_with_two_names_gives_two_images(void **state)
{
	struct fixture *f = *state;
	const struct image *const *all;
	load(f, f->archive);
	assert_int_equal(f->code, 0);
	assert_int_equal(images_list(f->im, &all), 2);
	const struct image *one = images_find(f->im, "mesh-demo:1"),
			   *two = images_find(f->im, "docker.io/library/mesh-demo:2");
	assert_non_null(one);
	assert_non_null(two);
	assert_string_not_equal(one->id, two->id);
	assert_ptr_equal(images_find(f->im, one->id), one);
	char prefix[20];
	snprintf(prefix, sizeof(prefix), "%.12s", one->id + 7);
	assert_ptr_equal(images_find(f->im, prefix), one);
	assert_null(images_find(f->im, "mesh-demo"));
	assert_string_equal(one->tags.v[0], "mesh-demo:1");
	assert_string_equal(one->config.cmd.v[0], "/bin/echo-server");
	assert_string_equal(one->config.exposed.v[0], "8000/tcp");
	assert_true(one->size_bytes > 1000000);
	/* They have the same layers, which count once. */
	assert_int_equal(images_shared_bytes(f->im, one), one->size_bytes);
	assert_int_equal(images_bytes(f->im, all, 2), one->size_bytes);
	struct stat st;
	char path[256];
	snprintf(path, sizeof(path), "%s/bin/echo-server", image_rootfs(one, NULL));
	assert_int_equal(stat(path, &st), 0);
	/* Images are still there after a restart. */
	close_store(f);
	open_store(f);
	assert_non_null(images_find(f->im, "mesh-demo:2"));
}

static void oci_archives_and_layouts_load_too(void **state)
{
	struct fixture *f = *state;
	char path[160];
	assert_int_equal(shell("cd %s && skopeo copy -q docker-archive:demo.tar:mesh-demo:1 oci:box:v1 && "
	                       "skopeo copy -q oci:box:v1 oci-archive:app.tar:v7 && gzip -k app.tar",
	                       f->dir),
	                 0);
	snprintf(path, sizeof(path), "%s/box", f->dir);
	load(f, path);
	assert_int_equal(f->code, 0);
	assert_non_null(images_find(f->im, "box:v1"));
	snprintf(path, sizeof(path), "%s/app.tar.gz", f->dir);
	load(f, path);
	assert_int_equal(f->code, 0);
	assert_non_null(images_find(f->im, "app:v7"));
}

static void compressed_archives_load(void **state)
{
	static const char *const tools[] = { "gzip", "bzip2", "xz -0", "zstd" };
	struct fixture *f = *state;
	char path[160];
	for (size_t i = 0; i < ARRAY_SIZE(tools); i++) {
		/* The name has no extension, as that of an upload. */
		snprintf(path, sizeof(path), "%s/upload-%zu", f->dir, i);
		assert_int_equal(shell("%s -c %s > %s", tools[i], f->archive, path), 0);
		images_load(f->im, path, IMAGES_UPLOAD, NULL, on_done, f);
		wait_done(f);
		if (f->code)
			fail_msg("%s: %s", tools[i], f->err.msg);
		assert_non_null(images_find(f->im, "mesh-demo:2"));
		assert_int_not_equal(access(path, F_OK), 0); /* an upload is deleted once read */
	}
	/* The error about an upload that is cut off shows no paths of temporary files. */
	assert_int_equal(shell("gzip -c %s | head -c 500000 > %s", f->archive, path), 0);
	images_load(f->im, path, IMAGES_UPLOAD, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, MESH_E_INVALID);
	assert_non_null(strstr(f->err.msg, "cannot load the archive: "));
	assert_non_null(strstr(f->err.msg, "unexpected end of file"));
	assert_null(strstr(f->err.msg, f->dir));
}

/* The archive that one node compresses and another decompresses, in pieces of any size, is the plain one. */
static void packed_archives_arrive(void **state)
{
	struct fixture *f = *state;
	struct buf packed = { 0 }, plain = { 0 }, got = { 0 };
	char path[160];
	for (int i = 0; i < 2; i++)
		assert_int_equal(shell("exec bash -c 'exec -a mesh-layer %s save %s text a b file c %s > %s/%d'",
		                       f->shim, i ? "-zstd" : "-", f->archive, f->dir, i),
		                 0);
	snprintf(path, sizeof(path), "%s/0", f->dir);
	assert_int_equal(fs_read(path, 64 << 20, &plain, NULL), 0);
	snprintf(path, sizeof(path), "%s/1", f->dir);
	assert_int_equal(fs_read(path, 64 << 20, &packed, NULL), 0);
	assert_true(packed.len < plain.len * 3 / 4);

	snprintf(path, sizeof(path), "%s/2", f->dir);
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	struct image_packed *p = image_packed_new();
	int64_t size = 0;
	for (size_t at = 10, n = 1; at < packed.len; at += n, n = n * 3 % 100003) { /* 10: the head (files.h) */
		n = n < packed.len - at ? n : packed.len - at;
		assert_int_equal(image_packed_write(p, fd, packed.data + at, n, &size), 0);
	}
	image_packed_free(p);
	assert_int_equal(fs_read(path, 64 << 20, &got, NULL), 0);
	assert_int_equal(size, plain.len - 10);
	assert_int_equal(got.len, plain.len - 10);
	assert_memory_equal(got.data, plain.data + 10, got.len);

	p = image_packed_new();
	assert_int_equal(image_packed_write(p, fd, plain.data + 10, 1000, &size), MESH_E_CORRUPT);
	image_packed_free(p);
	close(fd);
	buf_fini(&packed);
	buf_fini(&plain);
	buf_fini(&got);
}

static enum image_use used_by; /* what use_of answers for every image */
static enum image_use use_of(void *, const char *, char container[65])
{
	strcpy(container, "c0ffee");
	return used_by;
}

static int removed(struct fixture *f, const char *ref, bool force, const char *untagged, bool deleted)
{
	struct images_gone gone = { 0 };
	struct mesh_err err = { 0 };
	int rc = images_remove(f->im, ref, force, &gone, &err);
	if (!rc) {
		assert_int_equal(images_settle(f->im, &err), 0);
		assert_int_equal(gone.deleted.n, deleted);
		assert_string_equal(gone.untagged.n ? gone.untagged.v[0] : "", untagged);
	}
	f->err = err;
	images_gone_clear(&gone);
	return rc;
}

/*
 * Makes the images box:v2, v3 and v4, with one, two and three layers. They change and remove files, and replace a
 * directory.
 */
static const char three_layers[] =
	"umoci init --layout box && umoci new --image box:v1 && umoci unpack --image box:v1 b && cd b/rootfs && "
	"mkdir -p etc old/deep keep && echo one >etc/a && echo gone >etc/b && echo x >old/deep/x && echo k >keep/k && "
	"ln etc/a etc/a2 && ln -s ../etc/a keep/link && mkfifo keep/fifo && chmod 4755 etc/a && "
	"/usr/bin/python3 -c 'import os; os.setxattr(\"keep/k\", \"user.note\", b\"hi\")' && touch -d @1600000000.5 "
	"keep/k && "
	"cd ../.. && "
	"umoci repack --refresh-bundle --image box:v2 b && cd b/rootfs && rm etc/b && echo two >etc/a && rm -r old && "
	"mkdir old && echo new >old/new && chown 7:8 old && cd ../.. && "
	"umoci repack --refresh-bundle --image box:v3 b && echo three >b/rootfs/etc/c && "
	"umoci repack --image box:v4 b";

/* Lists names, types, owners, modes, links and contents in the working directory. */
#define TREE                                                                                                           \
	"find . ! -name . -type d -printf '%%P %%m %%U:%%G\\n' | sort; "                                               \
	"find . ! -type d -printf '%%P %%y %%m %%U:%%G %%l %%n %%T@\\n' | sort; find . -type f | sort | xargs "        \
	"md5sum; "                                                                                                     \
	"/usr/bin/python3 -c 'import os; print(os.getxattr(\"keep/k\", \"user.note\"))'"

static void layers_are_kept_once(void **state)
{
	struct fixture *f = *state;
	char cmd[1024];
	run("layers", f, three_layers);
	run("archive", f, "for v in v2 v3 v4; do skopeo copy -q oci:box:$v docker-archive:$v.tar:app:$v; done");
	for (int v = 2; v <= 4; v++) {
		char path[128];
		snprintf(path, sizeof(path), "%s/v%d.tar", f->dir, v);
		load(f, path);
		if (f->code)
			fail_msg("v%d: %s", v, f->err.msg);
		snprintf(path, sizeof(path), "app:v%d", v);
		const struct image *i = images_find(f->im, path);
		assert_non_null(i);
		/* umoci unpacks the same files. */
		struct mesh_err err = { 0 };
		const char *rootfs = image_rootfs(i, &err);
		if (!rootfs)
			fail_msg("%s", err.msg);
		snprintf(cmd, sizeof(cmd),
		         "rm -rf whole && umoci raw unpack --image box:v%d whole && (cd whole && " TREE
		         ") >want && (cd %s/. && " TREE ") >got && diff want got",
		         v, rootfs);
		run("the files", f, cmd);
	}
	/* Three images have three layers in all. The fourth directory is 0, which is empty. */
	assert_int_equal(shell("test $(ls %s/images/layers | grep -cvF .) = 4", f->dir), 0);
	/* The archive of each layer can be written again, byte for byte. */
	snprintf(cmd, sizeof(cmd),
	         "ln -sf %s mesh-layer; for h in $(tar -xOf v4.tar manifest.json | jq -r '.[0].Layers[]'); do "
	         "want=$(tar -xOf v4.tar $h | sha256sum | cut -c-64); ok=; for n in 1 2 3; do "
	         "./mesh-layer tar images/layers/$n images/layers/$n.recipe $want >out 2>/dev/null && ok=1 && "
	         "tar -xOf v4.tar $h | cmp - out; done; test $ok; done",
	         f->shim);
	run("the archives", f, cmd);
	/* Layers that no image has any more are deleted. */
	used_by = IMAGE_UNUSED;
	images_set_use(f->im, use_of, f);
	assert_int_equal(removed(f, "app:v4", false, "app:v4", true), 0);
	assert_int_equal(removed(f, "app:v3", false, "app:v3", true), 0);
	close_store(f);
	assert_int_equal(shell("test $(ls %s/images/layers | grep -cvF .) = 2", f->dir), 0);
	open_store(f);
	assert_non_null(image_rootfs(images_find(f->im, "app:v2"), NULL));
}

/* Makes the layers 1.tar and 2.tar. Of their files, only d/same is equal in both. */
static const char two_builds[] =
	"mkdir -p 1/d && head -c 200001 /dev/urandom >1/d/same && cp 1/d/same 1/d/bytes && cp -a 1 2 && "
	"printf xy | dd of=2/d/bytes bs=1 seek=199999 conv=notrunc && tar -C 1 -cf 1.tar . && tar -C 2 -cf 2.tar .";

/* Unpacks both in the directory fs; the second stays whole without the first. SHARED is the check between. */
#define UNPACK_BOTH(SHARED)                                                                                            \
	"for v in 1 2; do mkdir fs/$v && ./mesh-layer unpack $v.tar 0 -1 fs/$v fs/$v.recipe - || exit 1; done && "     \
	"test -z \"$(find fs -type f -links +1)\" && " SHARED " && rm -r fs/1 && "                                     \
	"./mesh-layer tar fs/2 fs/2.recipe $(sha256sum 2.tar | cut -c-64) | cmp - 2.tar"

static void equal_files_of_two_layers_take_space_once(void **state)
{
	struct fixture *f = *state;
	if (getenv("MESH_EMULATED") && sys_openat2(-1, "", &(struct open_how){}) < 0 && errno == ENOSYS) {
		print_message("needs openat2(), which this qemu-user lacks\n");
		skip();
	}
	assert_int_equal(shell("ln -s %s %s/mesh-layer", f->shim, f->dir), 0);
	run("archives", f, two_builds);
	run("any file system", f, "mkdir fs && " UNPACK_BOTH("true"));
	if (shell("cd %s && truncate -s 320M xfs && mkfs.xfs -q xfs && unshare -m mount xfs fs", f->dir)) {
		print_message("probed for mkfs.xfs, XFS and loop devices: one is missing\n");
		skip();
	}
	run("XFS", f,
	    "unshare -m sh -c 'mount xfs fs && " UNPACK_BOTH("filefrag -sv fs/2/d/same | grep shared && "
	                                                     "! filefrag -sv fs/2/d/bytes | grep shared") "'");
}

/* The script adds a nested index with two platforms and an attestation, as buildx writes it. */
static void an_archive_of_several_platforms_gives_ours(void **state)
{
	static const char script[] =
		"import json,hashlib,os,sys\n"
		"os.chdir(sys.argv[1]); d=json.load(open('index.json'))['manifests'][0]\n"
		"def put(o):\n"
		"  b=json.dumps(o).encode(); h=hashlib.sha256(b).hexdigest(); open('blobs/sha256/'+h,'wb').write(b)\n"
		"  return {'mediaType':o['mediaType'],'digest':'sha256:'+h,'size':len(b)}\n"
		"m=json.load(open('blobs/sha256/'+d['digest'][7:])); "
		"m['mediaType']='application/vnd.oci.image.manifest.v1+json'\n"
		"c=json.load(open('blobs/sha256/'+m['config']['digest'][7:])); arch=c['architecture']; "
		"c['architecture']='riscv64'\n"
		"o=dict(m); o['config']=dict(put(dict(c,mediaType='x')),mediaType=m['config']['mediaType'])\n"
		"no=dict(put(dict(m,layers=[])),platform={'architecture':'unknown','os':'unknown'})\n"
		"i=put({'schemaVersion':2,'mediaType':'application/vnd.oci.image.index.v1+json','manifests':[no,\n"
		"  "
		"dict(put(o),platform={'architecture':'riscv64','os':'linux'}),dict(put(m),platform={'architecture':"
		"arch,'os':'linux'})]})\n"
		"i['annotations']={'io.containerd.image.name':'docker.io/team/"
		"multi:3','org.opencontainers.image.ref.name':'3'}\n"
		"json.dump({'schemaVersion':2,'manifests':[i]},open('index.json','w'))\n";
	struct fixture *f = *state;
	char path[160];
	assert_int_equal(shell("cd %s && skopeo copy -q docker-archive:demo.tar:mesh-demo:1 oci:box:v1", f->dir), 0);
	snprintf(path, sizeof(path), "%s/multi.py", f->dir);
	FILE *out = fopen(path, "w");
	assert_non_null(out);
	fputs(script, out);
	fclose(out);
	assert_int_equal(
		shell("/usr/bin/python3 %s %s/box && tar -C %s/box -cf %s/multi.tar .", path, f->dir, f->dir, f->dir),
		0);
	snprintf(path, sizeof(path), "%s/multi.tar", f->dir);
	images_load(f->im, path, IMAGES_UPLOAD, NULL, on_done, f);
	wait_done(f);
	if (f->code)
		fail_msg("%s", f->err.msg);
	const struct image *i = images_find(f->im, "team/multi:3");
	assert_non_null(i);
	assert_string_not_equal(i->config.architecture, "riscv64");
	assert_int_equal(i->config.exposed.n, 1);

	/* The platform asked for is pulled from a registry. auth: {"username":"alice","password":"s3cret"} */
	static const char auth[] = "eyJ1c2VybmFtZSI6ImFsaWNlIiwicGFzc3dvcmQiOiJzM2NyZXQifQ==";
	if (!start_registry(f))
		return;
	assert_int_equal(
		shell("skopeo copy -q --multi-arch all --dest-tls-verify=false --dest-creds alice:s3cret oci:%s/box "
	              "docker://127.0.0.1:%d/team/multi:3",
	              f->dir, f->port),
		0);
	snprintf(path, sizeof(path), "127.0.0.1:%d/team/multi:3", f->port);
	images_pull(f->im, path, "linux/riscv64", auth, true, NULL, on_done, f);
	wait_done(f);
	if (f->code)
		fail_msg("%s", f->err.msg);
	assert_string_equal(images_find(f->im, path)->config.architecture, "riscv64");
	images_pull(f->im, path, "linux/s390x", auth, true, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, MESH_E_NOT_FOUND);
	assert_non_null(strstr(f->err.msg, "no matching manifest for linux/s390x"));
	/* An image with a single platform is refused if another platform was asked for. */
	snprintf(path, sizeof(path), "127.0.0.1:%d/demo/app:1", f->port);
	images_pull(f->im, path, "s390x", auth, true, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, MESH_E_NOT_FOUND);
	assert_non_null(strstr(f->err.msg, "does not match the specified platform: wanted s390x, actual: linux/"));
}

/* An image made of an archive without entries, or without a byte, has no files. */
static void an_empty_archive_makes_an_image(void **state)
{
	struct fixture *f = *state;
	static const struct {
		const char *platform, *is;
	} cases[] = { { "linux/s390x", "linux s390x" }, { "linux/arm/v7", "linux arm" } };
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct images_new n = { .archive = "/dev/null", .name = "empty:1", .platform = cases[i].platform };
		char got[64];
		images_make(f->im, &n, on_done, f);
		wait_done(f);
		assert_int_equal(f->code, 0);
		const struct image *made = images_find(f->im, "empty:1");
		assert_non_null(made);
		snprintf(got, sizeof(got), "%s %s", made->config.os, made->config.architecture);
		assert_string_equal(got, cases[i].is);
		assert_int_equal(made->config.layers.n, 1);
	}
}

static void what_is_no_archive_is_refused_and_leaves_nothing(void **state)
{
	struct fixture *f = *state;
	const struct image *const *all;
	char path[160];
	snprintf(path, sizeof(path), "%s/garbage.tar", f->dir);
	assert_int_equal(shell("head -c 100000 /dev/urandom > %s", path), 0);
	load(f, path);
	assert_int_equal(f->code, MESH_E_INVALID);
	assert_non_null(strstr(f->err.msg, "neither a docker archive"));
	/* An archive that is cut off in the middle of its layer. */
	assert_int_equal(shell("head -c 900000 %s > %s/cut.tar", f->archive, f->dir), 0);
	snprintf(path, sizeof(path), "%s/cut.tar", f->dir);
	load(f, path);
	assert_int_not_equal(f->code, 0);
	load(f, "/nonexistent.tar");
	assert_int_equal(f->code, -ENOENT);
	assert_int_equal(images_list(f->im, &all), 0);
	close_store(f); /* waits until temporary files are deleted */
	assert_int_not_equal(shell("ls -d %s/images/.tmp-* >/dev/null 2>&1", f->dir), 0);
}

static void leftovers_of_a_crash_go_at_open(void **state)
{
	struct fixture *f = *state;
	load(f, f->archive);
	close_store(f);
	assert_int_equal(shell("mkdir -p %s/images/.tmp-abc/img %s/images/0123", f->dir, f->dir), 0);
	open_store(f);
	assert_int_not_equal(shell("ls -d %s/images/.tmp-abc >/dev/null 2>&1", f->dir), 0);
	assert_int_not_equal(shell("ls -d %s/images/0123 >/dev/null 2>&1", f->dir), 0);
	assert_non_null(images_find(f->im, "mesh-demo:1"));
}

static void names_come_and_go(void **state)
{
	struct fixture *f = *state;
	struct mesh_err err = { 0 };
	load(f, f->archive);
	assert_int_equal(images_tag(f->im, "mesh-demo:1", "other/name:x", &err), 0);
	assert_ptr_equal(images_find(f->im, "other/name:x"), images_find(f->im, "mesh-demo:1"));
	assert_int_equal(images_tag(f->im, "nosuch", "a:b", &err), MESH_E_NOT_FOUND);
	/* Removing by id would remove both names. */
	assert_int_equal(removed(f, images_find(f->im, "mesh-demo:1")->id, false, "", false), MESH_E_CONFLICT);
	assert_non_null(strstr(f->err.msg, "(must be forced) - image is referenced in multiple repositories"));
	/* One of two names can be removed, even if a container uses the image. */
	images_set_use(f->im, use_of, f);
	used_by = IMAGE_RUNS;
	assert_int_equal(removed(f, "other/name:x", false, "other/name:x", false), 0);
	assert_null(images_find(f->im, "other/name:x"));
	assert_int_equal(removed(f, "nosuch", true, "", false), MESH_E_NOT_FOUND);
}

static void what_runs_keeps_its_files(void **state)
{
	struct fixture *f = *state;
	const struct image *const *all;
	struct images_gone gone = { 0 };
	char file[256], id[72];
	load(f, f->archive);
	const struct image *i = images_find(f->im, "mesh-demo:1");
	snprintf(file, sizeof(file), "%s/images/%s/config.json", f->dir, i->id + 7);
	memcpy(id, i->id, sizeof(id));
	images_set_use(f->im, use_of, f);
	used_by = IMAGE_RUNS;
	assert_int_equal(removed(f, "mesh-demo:1", false, "", false), MESH_E_CONFLICT);
	assert_non_null(strstr(f->err.msg, "(must force) - container c0ffee is using its referenced image"));
	assert_int_equal(removed(f, id, true, "", false), MESH_E_CONFLICT);
	assert_non_null(strstr(f->err.msg, "(cannot be forced) - image is being used by running container c0ffee"));
	assert_false(images_remove_unused(f->im, id, &gone));
	/* With force the last name is removed, and the image stays. */
	assert_int_equal(removed(f, "mesh-demo:1", true, "mesh-demo:1", false), 0);
	assert_null(images_find(f->im, "mesh-demo:1"));
	assert_int_equal(images_list(f->im, &all), 2);
	/*
	 * With force the image of an ended container is removed. Its files stay until the container is removed, because
	 * it may be started again.
	 */
	used_by = IMAGE_OF_ENDED;
	assert_int_equal(removed(f, id, false, "", false), MESH_E_CONFLICT);
	assert_non_null(strstr(f->err.msg, "(must be forced) - image is being used by stopped container c0ffee"));
	assert_int_equal(removed(f, id, true, "", true), 0);
	assert_null(images_find(f->im, id));
	assert_int_equal(images_list(f->im, &all), 1);
	images_release(f->im);
	close_store(f);
	open_store(f);
	assert_int_equal(images_list(f->im, &all), 1);
	assert_non_null(images_kept(f->im, id));
	assert_int_equal(access(file, F_OK), 0);
	images_release(f->im); /* images_set_use was not called since open_store: no image is in use */
	assert_null(images_kept(f->im, id));
	close_store(f);
	assert_int_not_equal(access(file, F_OK), 0);
	open_store(f);
	/* The image can be loaded again. */
	load(f, f->archive);
	assert_int_equal(f->code, 0);
	assert_non_null(images_find(f->im, "mesh-demo:1"));
	assert_int_equal(access(file, F_OK), 0);
}

/* Each round abandons the job one turn of the loop later, until it is faster. */
static void abandon_at_each_turn(struct fixture *f, bool loads, const char *name)
{
	for (int turns = 0;; turns++) {
		if (loads)
			images_load(f->im, f->archive, IMAGES_FILE, NULL, on_done, f);
		else
			images_make(f->im, &(struct images_new){ .archive = "/dev/null", .name = name }, on_done, f);
		for (int i = 0; i < turns && !f->done; i++)
			uv_run(&f->loop, UV_RUN_ONCE);
		if (f->done)
			break;
		images_abandon(f->im, f);
		wait_done(f);
		assert_int_equal(f->code, MESH_E_CLOSED);
		assert_null(images_find(f->im, name));
		uv_run(&f->loop, UV_RUN_DEFAULT);
	}
	wait_done(f);
	assert_non_null(images_find(f->im, name));
}

static void an_abandoned_job_takes_no_name(void **state)
{
	abandon_at_each_turn(*state, true, "mesh-demo:1");
	abandon_at_each_turn(*state, false, "imported:1");
}

static void a_build_names_the_missing_package(void **state)
{
	struct fixture *f = *state;
	char context[128], path[128], *was = xstrdup(getenv("PATH"));
	run("a machine without buildah", f,
	    "echo 'FROM mesh-demo:1' >Dockerfile && tar -cf c.tar Dockerfile && mkdir bin && "
	    "for p in sh tar; do ln -s $(command -v $p) bin/; done");
	snprintf(context, sizeof(context), "%s/c.tar", f->dir);
	snprintf(path, sizeof(path), "%s/bin", f->dir);
	setenv("PATH", path, 1);
	struct images_build b = { .context = context, .file = "Dockerfile" };
	images_build(f->im, &b, NULL, on_done, f);
	wait_done(f);
	setenv("PATH", was, 1);
	assert_int_equal(f->code, MESH_E_UNSUPPORTED);
	assert_non_null(strstr(f->err.msg, "apt install buildah"));
	run("the buildah of Debian 13 without netavark", f,
	    "echo 'FROM scratch' >Dockerfile && tar -cf c.tar Dockerfile && "
	    "echo 'Error: could not find \"netavark\" in one of [/usr/lib/podman].' >said && "
	    "printf '#!/bin/sh\\nsed 1,2d $0; exit 125\\n' | cat - said >bin/buildah && chmod +x bin/buildah");
	setenv("PATH", path, 1);
	images_build(f->im, &b, NULL, on_done, f);
	wait_done(f);
	setenv("PATH", was, 1);
	assert_string_equal(f->err.msg, "buildah needs the package netavark on this node: apt install netavark");
	run("a buildah that ends with the status of a program that it could not start", f,
	    "tar -cf c.tar Dockerfile && printf '#!/bin/sh\\necho Error: no cpp; exit 127\\n' >bin/buildah");
	setenv("PATH", path, 1);
	images_build(f->im, &b, NULL, on_done, f);
	wait_done(f);
	setenv("PATH", was, 1);
	free(was);
	assert_string_equal(f->err.msg, "Error: no cpp");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(an_archive_with_two_names_gives_two_images),
		T(oci_archives_and_layouts_load_too),
		T(layers_are_kept_once),
		T(equal_files_of_two_layers_take_space_once),
		T(compressed_archives_load),
		T(packed_archives_arrive),
		T(an_archive_of_several_platforms_gives_ours),
		T(an_empty_archive_makes_an_image),
		T(what_is_no_archive_is_refused_and_leaves_nothing),
		T(leftovers_of_a_crash_go_at_open),
		T(names_come_and_go),
		T(what_runs_keeps_its_files),
		T(an_abandoned_job_takes_no_name),
		T(a_build_names_the_missing_package),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
