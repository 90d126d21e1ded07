/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/docker_config.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/file.h>

#include "base/os/fs.h"
#include "base/go/gojson.h"
#include "base/os/io.h"
#include "base/core/mem.h"

#define CONFIG_MAX_BYTES (4u << 20)

static char *directory(void)
{
	const char *dir = getenv("DOCKER_CONFIG"), *home = getenv("HOME");

	if (dir && *dir)
		return xstrdup(dir);
	const struct passwd *user = home && *home ? NULL : getpwuid(getuid());
	return xasprintf("%s/.docker", user ? user->pw_dir : home ? home : "");
}

char *docker_config_path(const char *name)
{
	CLEAN_FREE char *dir = directory();

	return xasprintf("%s/%s", dir, name);
}

static int load(const char *path, json_t **out, struct mesh_err *err)
{
	struct buf text = { 0 };
	json_error_t je;
	int rc = fs_read(path, CONFIG_MAX_BYTES, &text, err);

	*out = NULL;
	if (rc == -ENOENT || rc == -ENOTDIR || (!rc && strspn(buf_str(&text), " \t\r\n") == text.len)) {
		*out = json_object();
		rc = 0;
	} else if (!rc && !(*out = json_loadb((char *)text.data, text.len, 0, &je))) {
		/* The text of je may quote a password. */
		rc = mesh_fail(err, MESH_E_INVALID, "%s: line %d is not JSON", path, je.line);
	} else if (!rc && !json_is_object(*out)) {
		json_decref(TAKE(*out));
		rc = mesh_fail(err, MESH_E_INVALID, "%s: not a JSON object", path);
	}
	buf_fini(&text);
	return rc;
}

json_t *docker_config_read(void)
{
	static bool warned;
	CLEAN_FREE char *path = docker_config_path("config.json");
	struct mesh_err why = { 0 };
	json_t *config;

	if (load(path, &config, &why) == 0)
		return config;
	/* A user who has another's $HOME cannot enter it, and has nothing there. */
	if (!warned && access(path, F_OK) == 0)
		fprintf(stderr, "WARNING: %s; its logins and its current context are not used\n", why.msg);
	warned = true;
	return json_object();
}

/* For a file that is mounted, as in containers: nothing can be renamed over it. */
static int overwrite(const char *path, const struct buf *text, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);

	if (fd < 0 || write_all(fd, text->data, text->len) || ftruncate(fd, (off_t)text->len))
		return mesh_fail(err, -errno, "cannot write %s", path);
	return 0;
}

/* Keeps the mode and owner of the file, and a symbolic link to it. A new file is for its owner only. */
static int replace(const char *link, const struct buf *text, struct mesh_err *err)
{
	CLEAN_FREE char *real = realpath(link, NULL);
	const char *path = real ? real : link;
	CLEAN_FREE char *tmp = xasprintf("%s.XXXXXX", path);
	CLEAN_CLOSE int fd = mkostemp(tmp, O_CLOEXEC);
	struct stat st;

	if (fd < 0)
		return mesh_fail(err, -errno, "cannot write %s", path);
	if (stat(path, &st) == 0) {
		(void)!fchown(fd, st.st_uid, st.st_gid); /* only root may give a file away */
		(void)fchmod(fd, st.st_mode & 0777);
	}
	if (!write_all(fd, text->data, text->len) && !fsync(fd) && !rename(tmp, path))
		return 0;
	int rc = -errno;
	unlink(tmp);
	return rc == -EBUSY ? overwrite(path, text, err) : mesh_fail(err, rc, "cannot write %s", path);
}

/* Indents with tabs, as docker's client does. */
static int save(const char *path, const json_t *config, struct mesh_err *err)
{
	struct buf text = { 0 };
	bool indent = false;

	json_put(&text, config, 1, false, false);
	buf_puts(&text, "\n");
	for (size_t i = 0; i < text.len; i++) {
		indent = text.data[i] == '\n' || (indent && text.data[i] == ' ');
		if (indent && text.data[i] == ' ')
			text.data[i] = '\t';
	}
	int rc = replace(path, &text, err);
	buf_fini(&text);
	return rc;
}

int docker_config_change(docker_config_fn fn, const void *arg, struct mesh_err *err)
{
	CLEAN_FREE char *dir = directory(), *path = docker_config_path("config.json");
	JSON_CLEAN config = NULL;
	int rc = fs_make_dirs(dir, 0700, err);
	CLEAN_CLOSE int lock = rc ? -1 : open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (lock >= 0)
		(void)flock(lock, LOCK_EX); /* without locks in the file system, the last writer wins */
	if (!rc)
		rc = load(path, &config, err);
	if (!rc)
		rc = fn(config, arg, err);
	return rc ? rc < 0 ? rc : 0 : save(path, config, err);
}
