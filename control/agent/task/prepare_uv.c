/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/prepare_uv.h"

#include <fcntl.h>

#include "base/os/clock.h"
#include "control/agent/device/devices.h"
#include "control/agent/plugin/tasks.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/container_refs.h"
#include "control/agent/task/events.h"
#include "control/agent/task/oci_ctx.h"
#include "control/agent/task/prepare.h"
#include "control/agent/task/table.h"
#include "control/agent/volume/binds.h"
#include "control/agent/volume/volume_mount.h"
#include "control/blocking/fstab.h"
#include "control/model/container/host_config.h"
#include "control/model/container/shipped.h"
#include "control/model/labels/pod.h"
#include "control/model/volumes/volumes.h"

#define FILES_MS (60 * 60000) /* a volume may get many files of the image */
#define FILES_GRACE_MS 5000
#define BOOT_MOUNTS_MS 90000 /* so long systemd waits for a device */

/* A step may be abandoned while it runs. So threads use only this struct, and each step holds a reference to it. */
struct preparation {
	atomic_uint refs;
	struct atask *t;     /* for the loop */
	struct md_task task; /* a copy, if it has devices */
	struct str_list cdi_dirs;
	struct oci_joined joined;
	struct str_list paths; /* the user's */
	size_t answered;       /* so many of them */
	void (*on_answered)(struct preparation *pr);
	struct plugin_needs plugins;
	int rootfs_fd;
	struct prep p;
};

struct step {
	struct work w;
	struct preparation *of;
	void (*next)(struct preparation *pr);
};

static void unref(struct preparation *pr)
{
	if (--pr->refs)
		return;
	sch_clear(&md_task_schema, &pr->task);
	strs_clear(&pr->cdi_dirs);
	oci_joined_fini(&pr->joined);
	strs_clear(&pr->paths);
	plugin_needs_clear(&pr->plugins);
	mesh_clean_close(&pr->rootfs_fd);
	free(pr->p.dir);
	free(pr->p.rootfs);
	free(pr->p.cg);
	free(pr->p.volumes_dir);
	free(pr->p.state_dir);
	strs_clear(&pr->p.data_sources);
	strs_clear(&pr->p.shipped_files);
	strs_clear(&pr->p.folders);
	strs_clear(&pr->p.files);
	volume_needs_clear(&pr->p.volumes);
	oci_out_fini(&pr->p.out);
	free(pr);
}

static void finish_with(struct preparation *pr, const struct tk_event *e)
{
	struct atask *t = pr->t;
	atask_await(t, NULL);
	atask_event(t, e);
	t->works--; /* not earlier: atask_event would free a removed task */
	atask_maybe_gone(t);
	unref(pr);
}

static void fail(struct preparation *pr, enum cause cause, int code, const struct mesh_err *err)
{
	struct tk_event e = { .kind = TK_PREPARE_FAILED, .cause = cause, .text = mesh_err_text(err, code) };
	if (err && *err->subject)
		e.subject = err->subject;
	finish_with(pr, &e);
}

/* ---- steps ---- */

static struct preparation *preparation_of(struct work *w)
{
	return CONTAINER_OF(w, struct step, w)->of;
}

static void step_release(struct work *w)
{
	unref(preparation_of(w));
	free(CONTAINER_OF(w, struct step, w));
}

static void on_step(struct work *w, int status)
{
	struct preparation *pr = preparation_of(w);
	struct mesh_err err = { 0 };
	int rc = status ? status : pr->p.rc;
	pr->t->preparing = NULL;
	if (rc == MESH_E_TIMEOUT && pr->t->awaited)
		(void)mesh_fail_as(
			&err, CAUSE_MOUNT, rc,
			"cannot mount %.300s: no answer on this node; check the file server or disk behind it",
			pr->t->awaited);
	else if (status)
		(void)work_fail(&err, rc, "preparing the task");
	else
		err = pr->p.err;
	if (rc == MESH_E_TIMEOUT)
		mesh_about(&err, pr->t->awaited, rc);

	if (rc && !status)
		volumes_unmake(pr->t, &pr->p.volumes);
	if (rc)
		fail(pr, err.cause, rc, &err);
	else
		CONTAINER_OF(w, struct step, w)->next(pr);
}

static bool is_wanted(const struct atask *t)
{
	return !t->a->closing && t->sm.phase == TK_PREPARE;
}

/* awaited: the user's paths that it touches, or NULL. */
static void step_start(struct preparation *pr, struct step settings, work_fn run, const char *awaited)
{
	struct atask *t = pr->t;
	if (!is_wanted(t)) {
		finish_with(pr,
		            &(struct tk_event){ .kind = TK_PREPARE_FAILED, .cause = CAUSE_OTHER, .text = "cancelled" });
		return;
	}
	struct step *s = xmemdup(&settings, sizeof(settings));
	s->of = pr;
	s->w.release = step_release;
	pr->refs++;
	t->preparing = &s->w;
	atask_await(t, awaited);
	work_group_start(&t->a->work, &s->w, awaited ? WORK_USER : WORK_DISK, run, on_step);
}

/* ---- files ---- */

static void files_run(struct work *w)
{
	prep_run(&preparation_of(w)->p, w);
}

static void list_sources(const struct md_task *t, struct prep *p)
{
	if (md_task_standalone(t))
		return;

	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		CLEAN_FREE char *path = md_task_mount_path(t, m);
		if (path && md_bind_keeps_data(m, &t->service_labels))
			strs_add_once(&p->data_sources, path);
	}

	struct md_shipped one;
	for (size_t n = 0; md_shipped_at(t->spec.container, n, &one); n++)
		if (one.folder && one.is_file)
			strs_add_once(&p->shipped_files, one.folder);
}

/* Returns the first word of the two lists without its directory, or NULL if they are empty. */
static const char *program_of(const struct str_list *entrypoint, const struct str_list *args)
{
	bool has_entrypoint = entrypoint->n && *entrypoint->v[0];
	const struct str_list *words = has_entrypoint ? entrypoint : args;
	if (!words->n)
		return NULL;

	const char *slash = strrchr(words->v[0], '/');
	return slash ? slash + 1 : words->v[0];
}

static bool replaces_program(const struct md_container_spec *c, const struct image *im)
{
	const char *usual = program_of(&im->config.entrypoint, &im->config.cmd);
	const char *own = program_of(c->command.n ? &c->command : &im->config.entrypoint, &c->args);
	return usual && own && !streq(usual, own);
}

/* The ports that an image exposes say nothing about another program that runs in it. */
static void note_exposed_ports(struct atask *t)
{
	const struct image *im = atask_image(t);
	strs_clear(&t->rec.task.status.exposed);
	if (im && !md_task_standalone(&t->rec.task) && !replaces_program(t->rec.task.spec.container, im))
		md_exposed_ports(&t->rec.task, &im->config.exposed, &t->rec.task.status.exposed);
}

static void on_files(struct preparation *pr)
{
	struct atask *t = pr->t;
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	bool runs_again = at && at->previous && *at->previous;
	t->learn_seccomp = pr->p.out.learn_seccomp;
	t->caps = pr->p.out.caps;
	strs_clear(&t->rec.task.status.folders);
	strs_clear(&t->rec.task.status.files);
	if (!md_task_standalone(&t->rec.task)) {
		strs_add_all(&t->rec.task.status.folders, &pr->p.folders);
		strs_add_all(&t->rec.task.status.files, &pr->p.files);
	}
	note_exposed_ports(t);
	if (t->rec.task.status.state < MD_TASK_READY && !runs_again)
		agent_emit(t, "create", NULL, NULL);
	volumes_made(t->a, &pr->p.volumes);
	finish_with(pr, &(struct tk_event){ .kind = TK_PREPARED });
}

static void write_files(struct preparation *pr)
{
	const struct step files = { .w = { .timeout_ms = FILES_MS, .grace_ms = FILES_GRACE_MS }, .next = on_files };
	step_start(pr, files, files_run, pr->t->paths);
}

/* ---- the user's paths ---- */

static void path_run(struct work *w)
{
	preparation_of(w)->p.rc = prep_await_path(w->key);
}

static void next_path(struct preparation *pr)
{
	if (pr->answered == pr->paths.n) {
		pr->on_answered(pr);
		return;
	}
	const char *path = pr->paths.v[pr->answered++];
	step_start(pr, (struct step){ .w.key = path, .next = next_path }, path_run, path);
}

static void on_mounted(void *arg, int code, const struct mesh_err *err)
{
	if (code)
		fail(arg, CAUSE_MOUNT, code, err);
	else
		next_path(arg);
}

static void list_paths(struct preparation *pr)
{
	const struct str_list *lists[] = { &pr->p.out.sources, &pr->p.out.mkdirs, &pr->p.volumes.paths };
	CLEAN_BUF struct buf text = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		for (size_t k = 0; k < lists[i]->n; k++) {
			strs_add(&pr->paths, lists[i]->v[k]);
			buf_printf(&text, "%s%s", text.len ? ", " : "", lists[i]->v[k]);
		}
	str_set(&pr->t->paths, text.len ? buf_str(&text) : NULL);
}

/*
 * A mount of fstab that the task needs and the machine lacks; the caller frees. One inside a directory may be a disk
 * that the task never reads, so it counts only soon after the boot.
 */
static char *missing_mount(const struct preparation *pr)
{
	const struct agent *a = pr->t->a;
	const struct str_list *lists[] = { &pr->p.out.sources, &pr->p.out.mkdirs, &pr->p.volumes.paths };
	bool boots = a->booted_at && clock_mono_ms() - a->booted_at < BOOT_MOUNTS_MS;
	char *found = pr->p.volumes.names.n ? fstab_missing(a->volumes_dir, false) : NULL;
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		for (size_t k = 0; k < lists[i]->n && !found; k++)
			found = fstab_missing(lists[i]->v[k], boots);
	return found;
}

static void await_mount(struct preparation *pr, const char *mount, const char *why)
{
	finish_with(pr,
	            &(struct tk_event){ .kind = TK_UNMOUNTED, .cause = CAUSE_MOUNT, .text = why, .subject = mount });
}

/* ---- the runtime's configuration ---- */

static int make_spec(struct preparation *pr, struct mesh_err *err)
{
	struct atask *t = pr->t;
	const struct image *im = atask_image(t);
	struct oci_ctx c;
	if (!im)
		return mesh_fail(err, MESH_E_NOT_FOUND, "the image was removed meanwhile");
	const char *rootfs = image_rootfs(im, err);
	if (!rootfs)
		return err->code;
	if (!t->files_set)
		return mesh_about(
			err, t->files_subject,
			mesh_fail_as(err, t->files_cause, MESH_E_NOT_FOUND, "%s", (const char *)buf_str(&t->files)));
	int rc = pr->plugins.provided ? 0 : joined_find(t, &pr->joined, err);
	if (rc)
		return rc;
	pr->rootfs_fd = open(rootfs, O_PATH | O_CLOEXEC);
	if (pr->rootfs_fd < 0)
		return mesh_fail(err, -errno, "image %s", rootfs);
	CLEAN_FREE char *resolv_conf = oci_read_in_root("/", "/etc/resolv.conf");
	CLEAN_FREE char *hosts = oci_read_in_root("/", "/etc/hosts");
	oci_ctx_init(&c, t, im, rootfs);
	c.in.resolv_conf = resolv_conf;
	c.in.hosts = hosts;
	c.plugins = &pr->plugins;
	c.in.joined = &pr->joined;
	rc = oci_spec_make(&c.in, &pr->p.out, err);
	pr->p.volumes = c.volumes;
	c.volumes = (struct volume_needs){ 0 };
	oci_ctx_fini(&c);
	return rc;
}

static void configure(struct preparation *pr);

static void on_provided(void *arg, int code, const struct mesh_err *err)
{
	if (code)
		fail(arg, CAUSE_MOUNT, code, err);
	else
		configure(arg);
}

/* The configuration is made again afterwards. */
static void ask_plugins(struct preparation *pr)
{
	close(TAKE_FD(pr->rootfs_fd));
	volume_needs_clear(&pr->p.volumes);
	oci_out_fini(&pr->p.out);
	pr->p.out = (struct oci_out){ 0 };
	atask_await(pr->t, AWAITED_PLUGIN);
	plugin_needs_provide(pr->t, &pr->plugins, on_provided, pr);
}

static void configure(struct preparation *pr)
{
	struct atask *t = pr->t;
	struct prep *p = &pr->p;
	if (!is_wanted(t) || make_spec(pr, &p->err)) {
		fail(pr, p->err.cause, MESH_E_CLOSED, &p->err);
		return;
	}
	CLEAN_FREE char *mount = missing_mount(pr);
	if (mount) {
		CLEAN_FREE char *why = xasprintf("%.300s is in " FSTAB ", and is not mounted", mount);
		await_mount(pr, mount, why);
		return;
	}
	struct mesh_err absent = { 0 };
	if (p->volumes.make.n && volumes_check_disk(t->a->volumes_dir, &absent)) {
		await_mount(pr, t->a->volumes_dir, absent.msg);
		return;
	}
	binds_note(t->a->state_dir, &t->rec.task);
	strs_clear(&t->rec.volumes);
	strs_add_all(&t->rec.volumes, &p->volumes.names);
	if (pr->plugins.volumes.n && !pr->plugins.provided) {
		ask_plugins(pr);
		return;
	}
	t->sm.late |= pr->plugins.unmounted;
	p->dir = xstrdup(t->dir);
	p->rootfs = xasprintf("/proc/%d/fd/%d", getpid(), pr->rootfs_fd);
	p->cg = xstrdup(t->cg);
	p->host = t->a->cg;
	p->volumes_dir = xstrdup(t->a->volumes_dir);
	p->state_dir = xstrdup(t->a->state_dir);
	/* A task that starts at once fails by itself. In a pod, the tasks that start earlier may still make a subpath. */
	p->check_kinds = !md_task_standalone(&t->rec.task) && t->sm.desired < MD_TASK_RUNNING;
	p->check_subpaths = p->check_kinds && !smap_get(&t->rec.task.service_labels, MD_LABEL_POD_AFTER);
	p->awaits_move = *t->rec.task.move;
	p->needs_folders = !md_task_standalone(&t->rec.task) && !p->awaits_move &&
	                   !md_labels_replaceable(&t->rec.task.service_labels);
	p->check_subpaths = p->check_subpaths && !p->awaits_move && !t->sm.late; /* its data has yet to arrive */
	list_sources(&t->rec.task, p);
	list_paths(pr);
	pr->on_answered = write_files;
	atask_await(t, t->paths);
	volumes_mount(t->a, &p->volumes.mount, on_mounted, pr);
}

/* ---- devices ---- */

static void devices_run(struct work *w)
{
	struct preparation *pr = preparation_of(w);
	pr->p.rc = devices_find(&pr->task, &pr->cdi_dirs, &pr->joined, &pr->p.err);
}

static void find_devices(struct preparation *pr)
{
	step_start(pr, (struct step){ .next = configure }, devices_run, "its devices");
}

void atask_prepare(struct atask *t)
{
	struct preparation *pr = XNEW(struct preparation);
	*pr = (struct preparation){ .refs = 1, .t = t, .rootfs_fd = -1 };
	t->works++;
	/* A container that is only created is prepared again when it starts. */
	if (t->sm.late || !devices_wanted(&t->rec.task)) {
		configure(pr);
		return;
	}
	sch_copy(&md_task_schema, &pr->task, &t->rec.task);
	strs_add_all(&pr->cdi_dirs, &t->a->cdi_dirs);
	devices_paths(&pr->task, &pr->paths);
	pr->on_answered = find_devices;
	next_path(pr);
}
