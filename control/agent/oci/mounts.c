/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the mounts of config.json: those of every container, the image's volumes, the spec's mounts, secrets and
 *       configs.
 */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/agent/oci/declared.h"
#include "control/agent/oci/parts.h"
#include "control/helpers/shared/subpath.h"
#include "control/helpers/shim/shim.h"
#include "control/model/container/shipped.h"
#include "control/model/objects/task.h"
#include "control/model/volumes/stamp.h"

struct mounts {
	json_t *list;
	const struct oci_in *in;
	struct oci_out *out;
	struct md_host_config hc;
};

static json_t *add_mount(json_t *list, const char *type, const char *source, const char *target, const char *options)
{
	json_t *o = json_array(), *m = json_object();
	CLEAN_FREE char *copy = xstrdup(options);
	char *save = NULL;
	for (char *s = strtok_r(copy, ",", &save); s; s = strtok_r(NULL, ",", &save))
		json_array_append_new(o, jstr(s));
	json_object_set_new(m, "destination", jstr(target));
	json_object_set_new(m, "type", jstr(type));
	json_object_set_new(m, "source", jstr(source));
	json_object_set_new(m, "options", o);
	json_array_append_new(list, m);
	return m;
}

static bool has_mount(const json_t *list, const char *target)
{
	size_t i;
	json_t *m;
	json_array_foreach(list, i, m)
		if (path_same(json_string_value(json_object_get(m, "destination")), target))
			return true;
	return false;
}

/* Read-only mounts are recursive if the kernel supports it and the spec does not say otherwise. */
static const char *access_of(const struct mounts *ms, const struct md_mount *m)
{
	const struct md_bind_options *b = m->bind;
	if (!m->read_only)
		return "rw";
	bool all = b && b->read_only_force_recursive;
	return all || (ms->in->host->rro && !(b && (b->read_only_non_recursive || b->non_recursive))) ? "rro" : "ro";
}

/* May the node make the source if it is missing? */
static bool makes_source(const struct md_task *t, const struct md_mount *m, const char *source)
{
	CLEAN_FREE char *name = folder_name(source);
	if (*t->move && md_stamp_named(&t->copies, name)) /* The folder has yet to arrive. */
		return true;

	CLEAN_FREE char *path = path_clean(source);
	if (strs_has(&t->new_folders, path))
		return true;
	return m->bind && m->bind->create_mountpoint && !strs_has(&t->mounted_files, source);
}

static int mount_bind(struct mounts *ms, const struct md_mount *m, const char *source, const char *target,
                      struct mesh_err *err)
{
	const struct md_bind_options *b = m->bind;
	const char *prop = b && b->propagation && *b->propagation ? b->propagation : "rprivate";
	char options[128];
	if (b && b->non_recursive && *prop == 'r') /* crun takes "rprivate" for a recursive bind */
		prop++;
	if (ms->in->engine_socket && engine_dirs_is_socket(source))
		source = ms->in->engine_socket;
	if (source[0] != '/')
		return mesh_fail(
			err, MESH_E_INVALID,
			"invalid mount config for type \"bind\": invalid mount path: '%s' mount path must be absolute",
			source);
	snprintf(options, sizeof(options), "%s,%.32s,%s", b && b->non_recursive ? "bind" : "rbind", prop,
	         access_of(ms, m));
	CLEAN_FREE char *path = engine_dirs_source(&ms->in->engine_dirs, ms->in->task->spec.container, source);
	add_mount(ms->list, "bind", path, target, options);
	strs_add(makes_source(ms->in->task, m, source) ? &ms->out->mkdirs : &ms->out->sources, path);
	return 0;
}

/* The rest of the node's state directory has its keys. */
static int mount_engine_root(struct mounts *ms, const struct md_mount *m, const char *target, struct mesh_err *err)
{
	CLEAN_FREE char *containers = xasprintf("%s/containers", target), *volumes = xasprintf("%s/volumes", target);
	int rc = mount_bind(ms, m, ENGINE_ROOT "/containers", containers, err);
	return rc ? rc : mount_bind(ms, m, ENGINE_ROOT "/volumes", volumes, err);
}

static int expand_map(const struct tmpl_vars *vars, const struct str_map *in, struct str_map *out, struct mesh_err *err)
{
	int rc = 0;
	for (size_t i = 0; i < in->n && !rc; i++) {
		CLEAN_FREE char *value = NULL;
		rc = tmpl_expand_str(vars, in->v[i].value, &value, err);
		if (!rc)
			smap_set(out, in->v[i].key, value);
	}
	return rc;
}

/* The name of an anonymous volume at target: the same in each run of the container. */
static void oci_anonymous_volume(const char *container_id, const char *target, char out[65])
{
	for (int i = 0; i < 4; i++) {
		CLEAN_FREE char *seed = xasprintf("%d/%s/%s", i, container_id ? container_id : "", target);
		snprintf(out + 16 * i, 17, "%016llx", (unsigned long long)hash64(seed, strlen(seed)));
	}
}

void oci_task_volume(const struct md_task *t, const char *container_id, const char *target, char out[65])
{
	const char *taken_over = smap_get(&t->anonymous, target);
	if (taken_over && *taken_over)
		snprintf(out, 65, "%s", taken_over);
	else
		oci_anonymous_volume(container_id, target, out);
}

/* Finds the volume's path on this node. Expands the placeholders in its labels and options. */
static int find_volume(struct mounts *ms, const struct md_mount *m, const char *source, const char *target,
                       struct oci_volume *v, struct mesh_err *err)
{
	char anonymous[65] = "";
	struct md_mount named = *m;
	struct md_volume_options o = m->volume ? *m->volume : (struct md_volume_options){ 0 };
	struct md_driver driver = o.driver ? *o.driver : (struct md_driver){ 0 };
	CLEAN_SMAP struct str_map labels = { 0 }, options = { 0 };
	int rc = expand_map(ms->in->vars, &o.labels, &labels, err);
	if (!rc)
		rc = expand_map(ms->in->vars, &driver.options, &options, err);
	if (!*source) {
		oci_task_volume(ms->in->task, ms->in->container_id, target, anonymous);
		smap_set(&labels, "com.docker.volume.anonymous", "");
	}
	o.labels = labels;
	driver.options = options;
	o.driver = o.driver ? &driver : NULL;
	named.source = *anonymous ? anonymous : (char *)source;
	named.target = (char *)target;
	named.volume = &o;
	if (!rc)
		rc = ms->in->volume(ms->in->arg, &named, v, err);
	return rc;
}

static int mount_volume(struct mounts *ms, const struct md_mount *m, const char *source, const char *target,
                        struct mesh_err *err)
{
	struct oci_volume v = { 0 };
	const char *given = m->volume && m->volume->subpath ? m->volume->subpath : "";
	CLEAN_FREE char *subpath = path_clean(given + strspn(given, "/"));
	bool whole = streq(subpath, ".");
	if (streq(subpath, "..") || starts_with(subpath, "../"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid mount config for type \"volume\": subpath must be a relative path within the "
		                 "volume: '%.200s'",
		                 given);
	int rc = find_volume(ms, m, source, target, &v, err);
	if (rc)
		return rc;
	CLEAN_FREE char *path =
		whole ? xstrdup(v.path) : xasprintf("%s/" SUBPATH_MOUNT, ms->in->dir, ms->out->subpaths.n / 2);
	CLEAN_FREE char *options =
		xasprintf("rbind,rprivate,%s%s%s%s", m->read_only || v.read_only ? "ro" : "rw",
	                  v.no_exec ? ",noexec" : "", v.no_suid ? ",nosuid" : "", v.no_dev ? ",nodev" : "");
	add_mount(ms->list, "bind", path, target, options);
	if (v.must_exist)
		strs_add(&ms->out->sources, v.path);
	if (!whole) {
		strs_add(&ms->out->subpaths, v.path);
		strs_add(&ms->out->subpaths, subpath);
	}
	if (!(m->volume && m->volume->no_copy) && !v.read_only)
		*LIST_ADD(&ms->out->copies) = (struct oci_copy){ xstrdup(v.path), TAKE(subpath), xstrdup(target) };
	return 0;
}

bool oci_tmpfs_option(const char *word)
{
	static const char *const flags[] = { "exec",  "noexec",  "suid",       "nosuid",   "dev",
		                             "nodev", "noatime", "nodiratime", "relatime", "strictatime" };
	static const char *const numbers[] = { "uid=%*[0-9]%n", "gid=%*[0-9]%n", "nr_inodes=%*[0-9kmg]%n",
		                               "size=%*[0-9]%%%n" };
	int end = 0;
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		if (streq(word, flags[i]))
			return true;
	for (size_t i = 0; i < ARRAY_SIZE(numbers) && !end; i++)
		(void)sscanf(word, numbers[i], &end);
	return end && !word[end];
}

bool oci_writable_cgroups(const char *option)
{
	return streq(option, "writable-cgroups") || streq(option, "writable-cgroups=true") ||
	       streq(option, "writable-cgroups:true");
}

static void tmpfs_options(const char *asked, struct str_list *out)
{
	CLEAN_FREE char *words = xstrdup(asked ? asked : "");
	char *save = NULL;
	for (char *w = strtok_r(words, ",", &save); w; w = strtok_r(NULL, ",", &save))
		if (oci_tmpfs_option(w))
			strs_add(out, w);
}

static void mount_tmpfs(struct mounts *ms, const struct md_mount *m, const char *target)
{
	CLEAN_BUF struct buf options = { 0 };
	struct str_list asked = { 0 };
	tmpfs_options(smap_get(&ms->hc.tmpfs, m->target), &asked);
	buf_printf(&options, "%ssuid,%sdev,%sexec%s", strs_has(&asked, "suid") ? "" : "no",
	           strs_has(&asked, "dev") ? "" : "no", strs_has(&asked, "exec") ? "" : "no",
	           m->read_only ? ",ro" : "");
	if (m->tmpfs && m->tmpfs->size_bytes)
		buf_printf(&options, ",size=%lld", (long long)m->tmpfs->size_bytes);
	if (m->tmpfs && m->tmpfs->mode)
		buf_printf(&options, ",mode=%o", m->tmpfs->mode);
	for (size_t i = 0; i < asked.n; i++)
		buf_printf(&options, ",%s", asked.v[i]);
	strs_clear(&asked);
	add_mount(ms->list, "tmpfs", streq(target, "/dev/shm") ? "shm" : "tmpfs", target, buf_str(&options));
}

static int mount_one(struct mounts *ms, const struct md_mount *m, struct mesh_err *err)
{
	CLEAN_FREE char *source = NULL;
	CLEAN_FREE char *target = NULL;
	int rc = tmpl_expand_str(ms->in->vars, m->source, &source, err);
	if (!rc)
		rc = tmpl_expand_str(ms->in->vars, m->target, &target, err);
	if (rc)
		return rc;
	bool volume = m->type == MD_MOUNT_VOLUME || m->type == MD_MOUNT_UNSET;
	if (volume && *target && target[0] != '/') {
		CLEAN_FREE char *relative = TAKE(target);
		target = xasprintf("/%s", relative);
	}
	if (target[0] != '/')
		return mesh_fail(
			err, MESH_E_INVALID,
			"invalid mount config for type \"%s\": invalid mount path: '%s' mount path must be absolute",
			md_mount_type_names.names[m->type], target);
	switch (m->type) {
	case MD_MOUNT_UNSET:
	case MD_MOUNT_VOLUME:
		return mount_volume(ms, m, source, target, err);
	case MD_MOUNT_BIND:
		return engine_dirs_is_root(&ms->in->engine_dirs, source) ? mount_engine_root(ms, m, target, err)
		                                                         : mount_bind(ms, m, source, target, err);
	case MD_MOUNT_TMPFS:
		mount_tmpfs(ms, m, target);
		return 0;
	default:
		return mesh_fail(err, MESH_E_UNSUPPORTED, "mounts of type \"%s\" are not supported on this node",
		                 md_mount_type_names.names[m->type]);
	}
}

/* Path inside the container of a secret ("/run/secrets/x") or config ("/x"). Caller frees. */
static char *oci_file_path(const struct md_file_target *f, const char *name, const char *dir)
{
	const char *path = f && f->name && *f->name ? f->name : name ? name : "";
	return path[0] == '/' ? xstrdup(path) : xasprintf("%s/%s", dir, path);
}

/* TASK/files/0, 1, ...: secrets, then configs, numbered in the same order as by gather() in assign.c. */
static void mount_files(struct mounts *ms)
{
	const struct md_container_spec *c = ms->in->task->spec.container;
	size_t n = 0;
	for (size_t i = 0; i < c->secrets.n; i++, n++) {
		const struct md_secret_ref *r = &c->secrets.v[i];
		CLEAN_FREE char *target = oci_file_path(r->file, r->secret_name, "/run/secrets");
		CLEAN_FREE char *source = xasprintf("%s/files/%zu", ms->in->dir, n);
		add_mount(ms->list, "bind", source, target, "bind,rprivate,ro,nosuid,nodev,noexec");
	}
	for (size_t i = 0; i < c->configs.n; i++, n++) {
		const struct md_config_ref *r = &c->configs.v[i];
		if (r->runtime || md_shipped_is_part(c, r))
			continue;
		CLEAN_FREE char *target = oci_file_path(r->file, r->config_name, "");
		CLEAN_FREE char *source = xasprintf("%s/files/%zu", ms->in->dir, n);
		add_mount(ms->list, "bind", source, target, "bind,rprivate,ro,nosuid,nodev");
	}
}

/* The shim unpacks them when the container starts. */
static void mount_shipped(struct mounts *ms)
{
	struct md_shipped one;
	for (size_t n = 0; md_shipped_at(ms->in->task->spec.container, n, &one); n++) {
		if (one.folder)
			continue;

		CLEAN_FREE char *source = xasprintf("%s/" SHIM_ARCHIVE "%zu/" SHIPPED_TOP, ms->in->dir, n);
		add_mount(ms->list, "bind", source, one.target,
		          one.read_only ? "bind,rprivate,ro,nosuid,nodev" : "bind,rprivate,rw,nosuid,nodev");
	}
}

static int depth_of(const char *path)
{
	int n = 0;
	for (; *path; path++)
		n += *path == '/' && path[1];
	return n;
}

/* Sorts by depth, so that parents are mounted before children; keeps the order otherwise. */
static json_t *sort_mounts(json_t *list)
{
	json_t *out = json_array();
	for (int depth = 0, left = (int)json_array_size(list); left > 0 && depth < 256; depth++) {
		size_t i;
		json_t *m;
		json_array_foreach(list, i, m) {
			if (depth_of(json_string_value(json_object_get(m, "destination"))) != depth)
				continue;
			json_array_append(out, m);
			left--;
		}
	}
	json_decref(list);
	return out;
}

static void base_mounts(const struct mounts *ms, json_t *l)
{
	const struct oci_in *in = ms->in;
	const struct md_privilege_spec *p = oci_privileges(in);
	const char *access = p->privileged ? "rw" : "ro";
	char options[64];

	add_mount(l, "proc", "proc", "/proc", "nosuid,noexec,nodev");
	add_mount(l, "tmpfs", "tmpfs", "/dev", "nosuid,strictatime,mode=755,size=65536k");
	add_mount(l, "devpts", "devpts", "/dev/pts", "nosuid,noexec,newinstance,ptmxmode=0666,mode=0620,gid=5");
	snprintf(options, sizeof(options), "nosuid,noexec,nodev,%s", access);
	add_mount(l, "sysfs", "sysfs", "/sys", options);
	for (size_t i = 0; i < ms->hc.security.n; i++)
		access = oci_writable_cgroups(ms->hc.security.v[i]) ? "rw" : access;
	snprintf(options, sizeof(options), "%s,nosuid,noexec,nodev", access);
	add_mount(l, "cgroup", "cgroup", "/sys/fs/cgroup", options);
	bool shared = in->joined && in->joined->ipc_pid;
	/* The shim mounts the other container's there (shim/setup.c). */
	CLEAN_FREE char *shm = shared ? xasprintf("%s/shm", in->dir) : xstrdup("/dev/shm");
	add_mount(l, "mqueue", "mqueue", "/dev/mqueue", "nosuid,noexec,nodev");
	if (streq(p->ipc_mode, "host") || shared)
		add_mount(l, "bind", shm, "/dev/shm", "rbind,rprivate,rw");
	else if (!streq(p->ipc_mode, "none"))
		add_mount(l, "tmpfs", "shm", "/dev/shm", "nosuid,noexec,nodev,mode=1777,size=65536k");
}

static void own_file(struct mounts *ms, const char *name, const char *target)
{
	const struct oci_joined *j = ms->in->joined;
	CLEAN_FREE char *source = xasprintf("%s/%s", j && j->net_dir ? j->net_dir : ms->in->dir, name);
	if (!has_mount(ms->list, target))
		add_mount(ms->list, "bind", source, target,
		          ms->in->task->spec.container->read_only ? "rbind,rprivate,ro" : "rbind,rprivate,rw");
}

int oci_mounts_make(const struct oci_in *in, struct oci_out *out, json_t **list, struct mesh_err *err)
{
	const struct md_container_spec *c = in->task->spec.container;
	struct mounts ms = { .list = json_array(), .in = in, .out = out };
	int rc = 0;
	ms.hc = md_host_config_of(in->task);
	for (size_t i = 0; i < c->mounts.n && !rc; i++)
		rc = mesh_about(err, c->mounts.v[i].target, mount_one(&ms, &c->mounts.v[i], err));
	mount_shipped(&ms);
	CLEAN_STRS struct str_list declared = { 0 };
	declared_targets(in->task, in->image ? &in->image->volumes : NULL, &declared);
	for (size_t i = 0; !rc && i < declared.n; i++) {
		struct md_mount m = { .type = MD_MOUNT_VOLUME };
		if (!has_mount(ms.list, declared.v[i]))
			rc = mount_volume(&ms, &m, "", declared.v[i], err);
	}
	own_file(&ms, "hostname", "/etc/hostname");
	own_file(&ms, "hosts", "/etc/hosts");
	if (!in->host_network || oci_own_dns(c) || (in->joined && in->joined->net_dir))
		own_file(&ms, "resolv.conf", "/etc/resolv.conf");
	else if (!has_mount(ms.list, "/etc/resolv.conf")) /* the host's network has no resolver at 127.0.0.11 */
		add_mount(ms.list, "bind", "/etc/resolv.conf", "/etc/resolv.conf", "rbind,rprivate,ro");
	if (c->init.set && c->init.v)
		add_mount(ms.list, "bind", in->shim, "/sbin/docker-init", "bind,rprivate,ro");
	mount_files(&ms);
	json_t *all = json_array();
	base_mounts(&ms, all);
	md_host_config_fini(&ms.hc);
	/* A user's mount at one of the base paths replaces it; one at /dev also replaces those below. */
	for (size_t i = json_array_size(all); i-- > 0;) {
		const char *at = json_string_value(json_object_get(json_array_get(all, i), "destination"));
		if (has_mount(ms.list, at) || (starts_with(at, "/dev/") && has_mount(ms.list, "/dev")))
			json_array_remove(all, i);
	}
	json_array_extend(all, ms.list);
	json_decref(ms.list);
	*list = sort_mounts(all);
	return rc;
}

void oci_read_only_files(char **json)
{
	struct stat st;
	size_t i, k;
	json_t *m, *option;
	if (!strstr(*json, "\"rro\""))
		return;
	json_auto_t *config = json_loads(*json, 0, NULL);
	json_array_foreach(json_object_get(config, "mounts"), i, m) {
		const char *source = json_string_value(json_object_get(m, "source"));
		if (!source || stat(source, &st) || S_ISDIR(st.st_mode))
			continue;
		json_array_foreach(json_object_get(m, "options"), k, option)
			if (streq(json_string_value(option), "rro"))
				json_string_set(option, "ro");
	}
	free(*json);
	*json = json_dumps(config, JSON_COMPACT);
}
