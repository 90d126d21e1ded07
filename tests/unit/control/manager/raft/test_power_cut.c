/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Acknowledged writes survive a power cut. */
#include <libgen.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/image/images.h"
#include "control/agent/volume/volume_disk.h"
#include "tests/support/power_cut.h"
#include "tests/support/test.h"

struct loaded {
	bool done;
	int code;
	char why[256];
};

static void on_loaded(void *arg, int code, const struct image *, const struct mesh_err *err)
{
	struct loaded *l = arg;
	l->done = true;
	l->code = code;
	snprintf(l->why, sizeof(l->why), "%s", err ? err->msg : "");
}

static struct images *open_store(uv_loop_t *loop, const struct power_disk *d)
{
	struct images *im;
	struct mesh_err err = { 0 };
	char path[128];
	snprintf(path, sizeof(path), "%s/images", d->mnt);
	char self[400] = "", shim[512];
	(void)!readlink("/proc/self/exe", self, sizeof(self) - 1);
	snprintf(shim, sizeof(shim), "%s/../../mesh-shim", dirname(self));
	if (images_open(loop, path, shim, &im, &err))
		fail_msg("%s", err.msg);
	return im;
}

static void load(uv_loop_t *loop, struct images *im, const char *tar)
{
	struct loaded l = { 0 };
	images_load(im, tar, IMAGES_FILE, NULL, on_loaded, &l);
	while (!l.done)
		uv_run(loop, UV_RUN_ONCE);
	if (l.code)
		fail_msg("%s", l.why);
}

static void close_store(uv_loop_t *loop, struct images *im)
{
	images_close(im, NULL, NULL);
	uv_run(loop, UV_RUN_DEFAULT);
}

static int setup(void **state)
{
	*state = XNEW(struct power_disk);
	if (power_disk_make(*state))
		((struct power_disk *)*state)->mnt[0] = '\0';
	return 0;
}

static int teardown(void **state)
{
	power_disk_free(*state);
	free(*state);
	return 0;
}

static struct power_disk *disk(void **state)
{
	struct power_disk *d = *state;
	if (getenv("MESH_EMULATED")) {
		print_message("needs the ioctl that shuts down an ext4, which qemu-user lacks\n");
		skip();
	}
	if (!d->mnt[0])
		skip(); /* needs a loop device and mkfs.ext4 */
	return d;
}

/* An image of one file. Such files are synced one by one, those of a large image all at once. */
static const char make_small[] =
	"cd $D && mkdir -p l/d && echo hello >l/d/file && tar -C l -cf layer.tar d && "
	"printf '{\"rootfs\":{\"diff_ids\":[\"sha256:%s\"]}}' $(sha256sum layer.tar | cut -c-64) >c.json && "
	"echo '[{\"Config\":\"c.json\",\"RepoTags\":[\"small:1\"],\"Layers\":[\"layer.tar\"]}]' >manifest.json"
	" && tar -cf small.tar c.json manifest.json layer.tar";

static void an_image_is_whole_or_not_there(void **state)
{
	struct power_disk *d = disk(state);
	uv_loop_t loop;
	struct buf before = { 0 }, after = { 0 };
	char tar[128], file[256];
	snprintf(tar, sizeof(tar), "%s/demo.tar", d->dir);
	assert_int_equal(power_sh("tests/images/build.sh $D/demo.tar >/dev/null 2>&1", d->dir), 0);
	uv_loop_init(&loop);
	struct images *im = open_store(&loop, d);
	load(&loop, im, tar);
	snprintf(file, sizeof(file), "%s/bin/echo-server", image_rootfs(images_find(im, "mesh-demo:1"), NULL));
	assert_int_equal(fs_read(file, 64 << 20, &before, NULL), 0);
	assert_int_equal(power_sh(make_small, d->dir), 0);
	snprintf(tar, sizeof(tar), "%s/small.tar", d->dir);
	load(&loop, im, tar);
	close_store(&loop, im);

	assert_int_equal(power_cut(d), 0);
	im = open_store(&loop, d);
	const struct image *const *all;
	assert_int_equal(images_list(im, &all), 3);
	assert_non_null(images_find(im, "mesh-demo:2"));
	assert_int_equal(fs_read(file, 64 << 20, &after, NULL), 0);
	assert_int_equal(after.len, before.len);
	assert_memory_equal(after.data, before.data, before.len);
	snprintf(file, sizeof(file), "%s/d/file", image_rootfs(images_find(im, "small:1"), NULL));
	buf_clear(&after);
	assert_int_equal(fs_read(file, 100, &after, NULL), 0);
	assert_string_equal(buf_str(&after), "hello\n");
	close_store(&loop, im);
	uv_loop_close(&loop);
	buf_fini(&before);
	buf_fini(&after);
}

static void a_volume_keeps_its_name(void **state)
{
	struct power_disk *d = disk(state);
	struct agent_volume v, spec = { .name = xstrdup("data"), .created_at = 1 };
	struct mesh_err err = { 0 };
	smap_set(&spec.labels, "tier", "gold");
	if (volume_make(d->mnt, &spec, &err))
		fail_msg("%s", err.msg);
	sch_clear(&agent_volume_schema, &spec);
	assert_int_equal(power_cut(d), 0);
	volumes_recover(d->mnt);
	assert_int_equal(volume_read(d->mnt, "data", &v), 0);
	assert_string_equal(smap_get(&v.labels, "tier"), "gold");
	assert_int_equal(access(v.mountpoint, F_OK), 0);
	sch_clear(&agent_volume_schema, &v);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(an_image_is_whole_or_not_there, setup, teardown),
		cmocka_unit_test_setup_teardown(a_volume_keeps_its_name, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
