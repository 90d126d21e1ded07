/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/path.h"

#include "base/core/mem.h"

char *path_clean(const char *path)
{
	const char *p = path ? path : "";
	char *out = xcalloc(strlen(p) + 2, 1);
	size_t root = *p == '/', len = root, fixed = root; /* ".." removes nothing before fixed */
	out[0] = '/';
	for (size_t n; *(p += strspn(p, "/")); p += n) {
		n = strcspn(p, "/");
		bool up = n == 2 && !strncmp(p, "..", 2);
		if (up && len > fixed) {
			while (len > fixed && out[--len] != '/')
				;
		} else if (!(n == 1 && *p == '.') && !(up && root)) {
			if (len > root)
				out[len++] = '/';
			memcpy(out + len, p, n);
			len += n;
			fixed = up ? len : fixed;
		}
	}
	if (!len)
		out[len++] = '.';
	out[len] = '\0';
	return out;
}

char *path_in_root(const char *path)
{
	CLEAN_FREE char *rooted = xasprintf("/%s", path ? path : "");
	return path_clean(rooted);
}

bool path_same(const char *a, const char *b)
{
	CLEAN_FREE char *x = path_in_root(a), *y = path_in_root(b);
	return streq(x, y);
}

const char *path_below(const char *path, const char *dir)
{
	size_t n = strlen(dir);
	return !strncmp(path, dir, n) && (!path[n] || path[n] == '/') ? path + n : NULL;
}

bool path_keeps_data(const char *path)
{
	static const char *const none[] = { "/dev",  "/etc/localtime", "/etc/timezone", "/lib/modules",
		                            "/proc", "/run",           "/sys",          "/var/run" };
	const char *suffix = strrchr(path, '.');

	for (size_t i = 0; i < ARRAY_SIZE(none); i++)
		if (path_below(path, none[i]))
			return false;
	return !suffix || strcmp(suffix, ".sock");
}

bool path_is_placeholder(const char *path)
{
	const char *slash = strrchr(path, '/');
	const char *name = slash ? slash + 1 : path;

	return streq(name, ".gitkeep") || streq(name, ".gitignore") || streq(name, ".keep");
}

bool path_is_scratch(const char *path)
{
	static const char *const directories[] = { "/run", "/tmp", "/var/cache", "/var/log", "/var/run", "/var/tmp" };
	for (size_t i = 0; i < ARRAY_SIZE(directories); i++)
		if (path_below(path, directories[i]))
			return true;
	return false;
}
