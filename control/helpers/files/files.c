/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/files/files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "control/helpers/tar/get.h"
#include "control/helpers/tar/put.h"

static void say(int code, const struct stat *st, const char *name, const char *text)
{
	static const struct stat none;
	char head[128];
	st = st ? st : &none;
	int n = snprintf(head, sizeof(head), "%d %u %lld %lld", code, st->st_mode, (long long)st->st_size,
	                 (long long)st->st_mtim.tv_sec * 1000000000LL + st->st_mtim.tv_nsec);
	tar_data(head, (size_t)n + 1);
	tar_data(name, strlen(name) + 1);
	tar_data(text, strlen(text) + 1);
	tar_flush();
}

static int refuse(int code, const char *text)
{
	say(code ? code : EIO, NULL, "", text);
	return 1;
}

/* ---- paths, as docker reads them -------------------------------------------------------------- */

/* An absolute path without "." and "..". Keeps a closing "/" or "/.", which has a meaning in docker cp; "/./" is "/.". */
static bool clean(const char *path, char out[PATH_MAX])
{
	size_t len = 0;
	bool slash = false, dot = false;
	if (strlen(path) > PATH_MAX - 4)
		return false;
	for (const char *p = path; *p;) {
		while (*p == '/')
			p++;
		size_t n = strcspn(p, "/");
		slash = !n || p[n] == '/';
		dot = n ? n == 1 && *p == '.' : dot;
		if (n == 2 && p[0] == '.' && p[1] == '.') {
			while (len && out[--len] != '/')
				;
		} else if (n && !dot) {
			out[len++] = '/';
			memcpy(out + len, p, n);
			len += n;
		}
		p += n;
	}
	if (!len || slash || dot)
		out[len++] = '/';
	if (dot)
		out[len++] = '.';
	out[len] = 0;
	return true;
}

/* The last part: "etc" of "/etc/", "." of "/etc/.", "/" of the root. */
static void base_of(const char *path, char out[PATH_MAX])
{
	size_t n = strlen(path);
	while (n > 1 && path[n - 1] == '/')
		n--;
	const char *slash = memrchr(path, '/', n);
	const char *from = slash && n > 1 ? slash + 1 : path;
	snprintf(out, PATH_MAX, "%.*s", (int)(path + n - from), from);
}

/* Follows symbolic links as far as the path exists. */
static void follow(const char *path, char out[PATH_MAX])
{
	char rest[PATH_MAX], link[PATH_MAX], joined[2 * PATH_MAX];
	size_t len = 0;
	snprintf(rest, sizeof(rest), "%s", path);
	out[0] = 0;
	for (int links = 0; *rest && links < 64;) {
		char *p = rest + strspn(rest, "/");
		size_t n = strcspn(p, "/");
		size_t before = len;
		if (n == 2 && !strncmp(p, "..", 2)) {
			while (len && out[--len] != '/')
				;
			out[len] = 0;
		} else if (n && !(n == 1 && *p == '.')) {
			if (len + n + 2 > PATH_MAX)
				return;
			len += (size_t)sprintf(out + len, "/%.*s", (int)n, p);
			ssize_t to = readlink(out, link, sizeof(link) - 1);
			if (to > 0) {
				link[to] = 0;
				snprintf(joined, sizeof(joined), "%s%s", link, p + n);
				len = link[0] == '/' ? 0 : before;
				out[len] = 0;
				links++;
				snprintf(rest, sizeof(rest), "%.*s", PATH_MAX - 1, joined);
				continue;
			}
		}
		memmove(rest, p + n, strlen(p + n) + 1);
	}
	if (!*out)
		strcpy(out, "/");
}

/* ---- verbs ------------------------------------------------------------------------------------ */

static int look(const struct files_request *r, bool get)
{
	char path[PATH_MAX], name[PATH_MAX], target[PATH_MAX] = "";
	struct stat st;
	if (!clean(r->path, path))
		return refuse(ENAMETOOLONG, r->path);
	if (lstat(path, &st)) {
		int code = errno;
		const char *why = code == ENOENT    ? "no such file or directory" /* as the engine writes it */
		                  : code == ENOTDIR ? "not a directory"
		                                    : strerror(code);
		snprintf(target, sizeof(target), "%.1000s: %s", r->path, why);
		return refuse(code, target);
	}
	base_of(path, name);
	if (S_ISLNK(st.st_mode))
		follow(path, target);
	say(0, &st, name, target);
	if (get) {
		get_files(path, !strcmp(name, "/") ? "" : name);
		tar_end();
	}
	return 0;
}

static int export(void)
{
	say(0, NULL, "", "");
	get_files("/", NULL);
	tar_end();
	return 0;
}

static int put(const struct files_request *r)
{
	char path[PATH_MAX], real[PATH_MAX], why[TAR_WHY] = "";
	struct stat st, root;
	struct statvfs fs;
	int rc = clean(r->path, path) && realpath(path, real) && !stat(real, &st) ? 0 : errno ? errno : ENAMETOOLONG;
	if (rc)
		snprintf(why, sizeof(why), "%.200s", r->path);
	else if (!S_ISDIR(st.st_mode))
		rc = ENOTDIR;
	else if (!statvfs(real, &fs) && fs.f_flag & ST_RDONLY) {
		rc = EROFS;
		snprintf(why, sizeof(why), "%s is marked read-only",
		         !stat("/", &root) && root.st_dev == st.st_dev ? "container rootfs" : "mounted volume");
	} else if (chdir(real)) {
		rc = errno;
	} else {
		struct put_rules rules = { .keep = r->keep, .own = r->own, .uid = r->uid, .gid = r->gid };
		rc = put_archive(&rules, why);
	}
	tar_drain();
	say(rc, NULL, "", why);
	return rc != 0;
}

static bool read_args(struct files_request *r, int argc, char **argv)
{
	if (argc < 3)
		return false;
	r->verb = argv[1];
	r->path = argv[2];
	for (int i = 3; i + 1 < argc; i += 2) {
		const char *key = argv[i], *value = argv[i + 1];
		if (!strcmp(key, "pid"))
			r->pid = atoi(value);
		else if (!strcmp(key, "dir"))
			r->dir = value;
		else if (!strcmp(key, "lower"))
			r->lower = value;
		else if (!strcmp(key, "workdir"))
			r->workdir = value;
		else if (!strcmp(key, "read_only"))
			r->read_only = true;
		else if (!strcmp(key, "keep"))
			r->keep = true;
		else if (!strcmp(key, "owner"))
			r->own = sscanf(value, "%u:%u", &r->uid, &r->gid) == 2;
		else if (!strcmp(key, "bind") && i + 3 < argc && r->binds < FILES_BINDS_MAX) {
			r->bind[r->binds].source = value;
			r->bind[r->binds].target = argv[i + 2];
			r->bind[r->binds++].read_only = !strcmp(argv[i + 3], "ro");
			i += 2;
		} else {
			return false;
		}
	}
	return r->pid > 0 || (r->dir && r->lower);
}

int files_main(int argc, char **argv)
{
	static struct files_request r;
	char why[TAR_WHY] = "";
	if (!read_args(&r, argc, argv))
		return refuse(EINVAL, "mesh-files: wrong arguments");
	umask(0);
	int rc = files_enter(&r, why);
	if (rc)
		return refuse(rc, why);
	if (!strcmp(r.verb, "stat") || !strcmp(r.verb, "get"))
		return look(&r, *r.verb == 'g');
	if (!strcmp(r.verb, "export"))
		return export();
	return !strcmp(r.verb, "put") ? put(&r) : refuse(EINVAL, r.verb);
}
