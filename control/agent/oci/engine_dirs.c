/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/oci/engine_dirs.h"

#include <dirent.h>
#include <errno.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/blocking/remote.h"
#include "control/model/objects/container_spec.h"

/* An empty directory does not count: "docker run -v" creates its source. A share is not asked. */
static bool has_data(const char *path)
{
	if (remote_path(getpid(), "", path))
		return true;
	CLEAN_DIR DIR *d = opendir(path);
	int entries = 0;
	if (!d)
		return errno != ENOENT;
	while (entries < 3 && readdir(d))
		entries++;
	return entries > 2;
}

/* Compose files that also serve Windows write "//var/run/docker.sock". */
bool engine_dirs_is_socket(const char *source)
{
	CLEAN_FREE char *path = path_clean(source ? source : "");
	return streq(path, "/var/run/docker.sock") || streq(path, "/run/docker.sock");
}

static bool mounts_socket(const struct md_container_spec *c)
{
	for (size_t i = 0; i < c->mounts.n; i++)
		if (c->mounts.v[i].type == MD_MOUNT_BIND && engine_dirs_is_socket(c->mounts.v[i].source))
			return true;
	return false;
}

/*
 * The volumes that an earlier engine has left are somebody's data, so containers still get them. But one that also asks
 * the socket for the names of volumes needs this node's, and a shipper has no use for old logs.
 */
char *engine_dirs_source(const struct engine_dirs *d, const struct md_container_spec *c, const char *source)
{
	CLEAN_FREE char *path = path_clean(source);
	const char *rest = d->own ? path_below(path, ENGINE_ROOT) : NULL;
	if (!rest || (!path_below(rest, "/volumes") && !path_below(rest, "/containers")))
		return xstrdup(source);
	CLEAN_FREE char *own = xasprintf("%s%s", d->own, rest), *host = xasprintf("%s%s", d->host, rest);
	bool always = streq(rest, "/containers") || (streq(rest, "/volumes") && mounts_socket(c));
	return always || (!has_data(host) && (remote_path(getpid(), d->own, own) || !access(own, F_OK)))
	               ? TAKE(own)
	               : xstrdup(source);
}

bool engine_dirs_is_root(const struct engine_dirs *d, const char *source)
{
	CLEAN_FREE char *path = path_clean(source);
	return d->own && streq(path, ENGINE_ROOT) && !has_data(d->host);
}
