/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/sandbox_root.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/io.h"

#define COPY_MAX (16 << 20)

static bool make_parents(const char *at)
{
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s", at);

	for (char *slash = path; (slash = strchr(slash, '/')); *slash++ = '/') {
		*slash = '\0';
		if (mkdir(path, 0755) && errno != EEXIST)
			return false;
	}
	return true;
}

static bool make_mount_point(const char *at, bool folder)
{
	return make_parents(at) && !(folder ? mkdir(at, 0755) : mknod(at, S_IFREG, 0));
}

bool sandbox_show(const char *path, const char *inside, bool writable)
{
	const char *at = inside + 1;
	struct stat st;

	if (!path || stat(path, &st))
		return true;
	if (!make_mount_point(at, S_ISDIR(st.st_mode)) || mount(path, at, NULL, MS_BIND, NULL))
		return false;
	return writable || !mount(NULL, at, NULL, MS_BIND | MS_REMOUNT | MS_RDONLY | MS_NOSUID, NULL);
}

bool sandbox_show_all(const char *const *paths)
{
	for (; *paths; paths++)
		if (!sandbox_show(*paths, *paths, false))
			return false;
	return true;
}

/* ---- copies that every user may read ---- */

/* Returns the text of a regular file, which the caller frees, or NULL. */
static char *read_text(const char *path, struct stat *st)
{
	if (!path || stat(path, st) || !S_ISREG(st->st_mode) || st->st_size > COPY_MAX)
		return NULL;
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return NULL;

	char *text = calloc(1, (size_t)st->st_size + 1);
	if (text && read(fd, text, (size_t)st->st_size) < 0)
		*text = '\0';
	close(fd);
	return text;
}

static bool write_text(const char *inside, const char *text)
{
	int fd = open(inside + 1, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0444);
	if (fd < 0)
		return false;

	bool written = !write_all(fd, text, strlen(text));
	close(fd);
	return written;
}

/* A file that all may read is mounted, so that a long run sees its changes. */
static bool show_to_all(const char *path)
{
	struct stat st;
	char *text = !stat(path, &st) && !(st.st_mode & S_IROTH) ? read_text(path, &st) : NULL;
	if (!text)
		return sandbox_show(path, path, false);

	bool copied = make_parents(path + 1) && write_text(path, text);
	free(text);
	return copied;
}

/* Leaves out a file that has no certificate, or also a private key. */
static bool copy_certificates(const char *path, const char *inside)
{
	struct stat st;
	char *text = read_text(path, &st);
	if (!text)
		return true;

	bool is_public = strstr(text, "CERTIFICATE-----") && !strstr(text, "PRIVATE KEY");
	bool done = !is_public || write_text(inside, text);
	explicit_bzero(text, (size_t)st.st_size);
	free(text);
	return done;
}

static bool is_shown(const char *inside)
{
	return !access(inside + 1, F_OK);
}

/* A link to a neighbour stays a link. With others, what is not copied is shown as it is. */
static bool show_entry(const char *path, bool others)
{
	char target[PATH_MAX] = "";
	struct stat st;
	bool is_link = readlink(path, target, sizeof(target) - 1) > 0;
	if (is_link && !strchr(target, '/'))
		return !symlink(target, path + 1);

	if (!copy_certificates(path, path))
		return false;
	if (is_shown(path))
		return true;

	if (is_link)
		return !symlink(target, path + 1);
	bool all_read = !stat(path, &st) && S_ISREG(st.st_mode) && st.st_mode & S_IROTH;
	return !(others || all_read) || sandbox_show(path, path, false);
}

static bool show_certificates(const char *folder, bool others)
{
	char path[PATH_MAX];
	DIR *d = opendir(folder);
	if (!d)
		return true;

	bool shown = make_mount_point(folder + 1, true);
	for (const struct dirent *e; shown && (e = readdir(d));) {
		snprintf(path, sizeof(path), "%s/%s", folder, e->d_name);
		shown = e->d_name[0] == '.' || show_entry(path, others);
	}
	closedir(d);
	return shown;
}

/* ---- the machine's files ---- */

static bool show_network(bool others)
{
	return show_to_all("/etc/hosts") && show_to_all("/etc/resolv.conf") &&
	       show_certificates("/etc/ssl/certs", others) && show_certificates("/etc/pki/tls/certs", others);
}

bool sandbox_show_network(void)
{
	return show_network(false);
}

bool sandbox_show_loader(void)
{
	static const char *const paths[] = { "/lib", "/lib64", "/etc/alternatives", "/etc/ld.so.cache", NULL };
	return sandbox_show_all(paths);
}

bool sandbox_show_system(void)
{
	static const char *const paths[] = { "/bin", "/etc/ca-certificates", "/etc/pki/ca-trust", NULL };
	const char *roots = getenv("SSL_CERT_FILE");

	if (!sandbox_show_loader() || !show_network(true) || !sandbox_show_all(paths) ||
	    !copy_certificates(roots, SANDBOX_ROOTS))
		return false;
	return is_shown(SANDBOX_ROOTS) || sandbox_show(roots, SANDBOX_ROOTS, false);
}

void sandbox_keep_only_proxies(void)
{
	size_t kept = 0, suffix = strlen("_proxy");

	for (char **v = environ; *v; v++) {
		size_t name = strcspn(*v, "=");
		if (name > suffix && !strncasecmp(*v + name - suffix, "_proxy", suffix))
			environ[kept++] = *v;
		else
			explicit_bzero(*v, strlen(*v));
	}
	environ[kept] = NULL;
}
