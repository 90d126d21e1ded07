/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/sandbox_root.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

static bool make_mount_point(const char *at, bool folder)
{
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s", at);

	for (char *slash = path; (slash = strchr(slash, '/')); *slash++ = '/') {
		*slash = '\0';
		if (mkdir(path, 0755) && errno != EEXIST)
			return false;
	}
	return !(folder ? mkdir(at, 0755) : mknod(at, S_IFREG, 0));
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

bool sandbox_show_system(void)
{
	static const char *const paths[] = {
		"/bin",
		"/lib",
		"/lib64",
		"/etc/alternatives",
		"/etc/ld.so.cache",
		"/etc/hosts",
		"/etc/resolv.conf",
		"/etc/ssl/certs",
		"/etc/ca-certificates",
		"/etc/pki/tls/certs",
		"/etc/pki/ca-trust",
		NULL,
	};
	return sandbox_show_all(paths) && sandbox_show(getenv("SSL_CERT_FILE"), SANDBOX_ROOTS, false);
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
