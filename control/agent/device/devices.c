/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/device/devices.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/device/device.h"
#include "base/core/mem.h"
#include "control/agent/device/cdi.h"
#include "base/os/fs.h"
#include "control/model/objects/task.h"

#define DEPTH_MAX 8

/* It replaces an earlier device at that path. */
static void add_device(struct oci_joined *out, const char *path, const struct stat *st, const char *access)
{
	size_t i = 0;
	while (i < out->devices.n && !streq(out->devices.v[i].path, path))
		i++;
	struct oci_device *d = i < out->devices.n ? &out->devices.v[i] : LIST_ADD(&out->devices);
	free(d->path);
	free(d->access);
	*d = (struct oci_device){ .path = xstrdup(path),
		                  .type = S_ISBLK(st->st_mode) ? 'b' : 'c',
		                  .major = major(st->st_rdev),
		                  .minor = minor(st->st_rdev),
		                  .mode = st->st_mode & 07777,
		                  .uid = st->st_uid,
		                  .gid = st->st_gid,
		                  .access = xstrdup(access) };
}

/* Is it something in /dev that every container has of its own? */
static bool is_own(const char *name)
{
	static const char *const own[] = { "pts",   "shm",    "mqueue", "fd",       "console", "ptmx",
		                           "null",  "zero",   "full",   "tty",      "random",  "urandom",
		                           "stdin", "stdout", "stderr", "hugepages" };
	for (size_t i = 0; i < ARRAY_SIZE(own); i++)
		if (streq(name, own[i]))
			return true;
	return name[0] == '.';
}

/* Returns the number of devices found. */
static size_t walk(struct oci_joined *out, const char *from, const char *to, const char *access, int depth)
{
	size_t found = 0;
	CLEAN_DIR DIR *d = depth < DEPTH_MAX ? opendir(from) : NULL;
	for (struct dirent *e; d && (e = readdir(d));) {
		CLEAN_FREE char *host = xasprintf("%s/%s", from, e->d_name);
		CLEAN_FREE char *inside = xasprintf("%s/%s", to, e->d_name);
		struct stat st;
		if (is_own(e->d_name) || lstat(host, &st))
			continue;
		if (S_ISDIR(st.st_mode))
			found += walk(out, host, inside, access, depth + 1);
		if (!S_ISCHR(st.st_mode) && !S_ISBLK(st.st_mode))
			continue;
		add_device(out, inside, &st, access);
		found++;
	}
	return found;
}

static int add_files(struct oci_joined *out, const char *host, const char *container, const char *access,
                     struct mesh_err *err)
{
	struct stat st;
	if (stat(host, &st))
		return mesh_fail(err, MESH_E_INVALID,
		                 "error gathering device information while adding custom device \"%s\": %s", host,
		                 errno == ENOENT ? "no such file or directory" : strerror(errno));
	if (S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode))
		add_device(out, container, &st, access);
	else if (!S_ISDIR(st.st_mode) || !walk(out, host, container, access, 0))
		return mesh_fail(
			err, MESH_E_INVALID,
			"error gathering device information while adding custom device \"%s\": not a device node",
			host);
	return 0;
}

static int of_container(const struct md_privilege_spec *p, struct oci_joined *out, struct str_list *cdi,
                        struct mesh_err *err)
{
	int rc = 0;
	if (p->privileged)
		walk(out, "/dev", "/dev", "rwm", 0);
	for (size_t i = 0; i < p->devices.n && !rc; i++) {
		const struct md_device *d = &p->devices.v[i];
		if (d->host && device_is_cdi(d->host))
			strs_add_once(cdi, d->host);
		else
			rc = add_files(out, d->host ? d->host : "", d->container, d->access, err);
	}
	return rc;
}

/* Only the spec's label counts: one of the image must not get a container a device. */
static int of_service(const struct md_task *t, struct oci_joined *out, struct str_list *cdi, struct mesh_err *err)
{
	struct str_list texts = { 0 };
	int rc = 0;
	device_list_split(smap_get(&t->spec.container->labels, DEVICE_LABEL), &texts);
	for (size_t i = 0; i < texts.n && !rc; i++) {
		struct device d;
		rc = device_parse(texts.v[i], &d, err);
		if (!rc && d.kind == DEVICE_CDI)
			strs_add_once(cdi, d.name);
		else if (!rc && d.kind == DEVICE_RULE)
			strs_add(&out->device_rules, d.name);
		else if (!rc)
			rc = add_files(out, d.name, d.container, d.access, err);
		device_fini(&d);
	}
	strs_clear(&texts);
	for (size_t i = 0; i < t->generic.n; i++) {
		const struct md_named_resource *r = t->generic.v[i].named;
		if (r && r->value && device_is_cdi(r->value))
			strs_add_once(cdi, r->value);
	}
	return rc;
}

bool devices_wanted(const struct md_task *t)
{
	const struct md_attachment_spec *at = t->spec.attachment;
	if (at)
		return at->privileges && (at->privileges->privileged || at->privileges->devices.n);
	return t->generic.n || smap_get(&t->spec.container->labels, DEVICE_LABEL);
}

void devices_paths(const struct md_task *t, struct str_list *out)
{
	const struct md_attachment_spec *at = t->spec.attachment;
	CLEAN_STRS struct str_list texts = { 0 };
	for (size_t i = 0; at && at->privileges && i < at->privileges->devices.n; i++) {
		const char *host = at->privileges->devices.v[i].host;
		if (host && *host == '/')
			strs_add(out, host);
	}
	if (!at)
		device_list_split(smap_get(&t->spec.container->labels, DEVICE_LABEL), &texts);
	for (size_t i = 0; i < texts.n; i++) {
		struct device d;
		if (!device_parse(texts.v[i], &d, NULL) && *d.name == '/')
			strs_add(out, d.name);
		device_fini(&d);
	}
}

int devices_find(const struct md_task *t, const struct str_list *cdi_dirs, struct oci_joined *out, struct mesh_err *err)
{
	const struct md_attachment_spec *at = t->spec.attachment;
	CLEAN_STRS struct str_list cdi = { 0 };
	int rc = !at              ? of_service(t, out, &cdi, err)
	         : at->privileges ? of_container(at->privileges, out, &cdi, err)
	                          : 0;
	if (!rc && cdi.n)
		rc = cdi_resolve(cdi_dirs, &cdi, &out->edits, err);
	return rc;
}
