/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/package.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>

#include "base/fs.h"
#include "base/version.h"
#include "cli/api.h"
#include "cli/machine/scripts.h"

static bool ends(const char *name, const char *with)
{
	size_t n = strlen(name), k = strlen(with);

	return n >= k && !strcmp(name + n - k, with);
}

bool package_is_deb(const char *name)
{
	return ends(name, ".deb");
}

/* A name that says its architecture must say this one: meshd_1.0_amd64.deb, mesh-1.0-x86_64.tar.gz. */
static bool is_for(const char *name, char before, const char *end, const char *arch)
{
	const char *base = strrchr(name, '/'), *from = strrchr(base ? base : name, before);
	CLEAN_FREE char *wanted = xasprintf("%c%s%s", before, arch, end);

	return *arch && ends(name, end) && (!from || ends(name, wanted));
}

static const char *archive(const struct str_list *names, const json_t *facts)
{
	for (size_t i = 0; i < names->n; i++)
		if (is_for(names->v[i], '-', ".tar.gz", js(facts, "arch")))
			return names->v[i];
	return NULL;
}

const char *package_pick(const struct str_list *names, const json_t *facts)
{
	for (size_t i = 0; i < names->n; i++)
		if (is_for(names->v[i], '_', ".deb", js(facts, "deb")))
			return names->v[i];
	return archive(names, facts);
}

const char *package_archive(const struct packages *p, const json_t *facts)
{
	return archive(p->named->n ? p->named : &p->beside, facts);
}

/* Files of this release in the directory of this program: that is where `make deb` and `make tarball` put them. */
static void look_beside(struct packages *p)
{
	char self[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	const struct dirent *e;

	self[n > 0 ? n : 0] = 0;
	if (n <= 0 || !strrchr(self, '/'))
		return;
	*strrchr(self, '/') = 0;
	CLEAN_FREE char *deb = xasprintf("meshd_%s_", mesh_version);
	CLEAN_FREE char *tar = xasprintf("mesh-%s-", mesh_version);
	DIR *d = opendir(self);
	while (d && (e = readdir(d))) {
		if (strncmp(e->d_name, deb, strlen(deb)) != 0 && strncmp(e->d_name, tar, strlen(tar)) != 0)
			continue;
		CLEAN_FREE char *path = xasprintf("%s/%s", self, e->d_name);
		strs_add(&p->beside, path);
	}
	if (d)
		closedir(d);
}

static void pack_own(struct packages *p)
{
	char dir[] = "/tmp/mesh-package-XXXXXX", line[PATH_MAX] = "";

	if (!mkdtemp(dir))
		return;
	p->dir = xstrdup(dir);
	CLEAN_FREE char *script = xasprintf("%s/pack.sh", dir);
	CLEAN_FREE char *command = xasprintf("sh %s %s", script, dir);
	if (fs_write(script, script_pack, strlen(script_pack), 0600, FS_CACHED, NULL))
		return;
	FILE *f = popen(command, "re");
	if (f && fgets(line, sizeof(line), f))
		line[strcspn(line, "\n")] = 0;
	if (f && pclose(f) == 0 && *line)
		p->own = xstrdup(line);
}

/* The files of this machine run where the processor and the kind of package are the same. */
static bool own_suits(const struct packages *p, const json_t *facts)
{
	struct utsname u;

	return p->own && !uname(&u) && !strcmp(u.machine, js(facts, "arch")) &&
	       (*js(facts, "deb") || !package_is_deb(p->own));
}

int packages_check(const struct packages *p, struct mesh_err *err)
{
	for (size_t i = 0; i < p->named->n; i++) {
		const char *name = p->named->v[i];
		if (!ends(name, ".deb") && !ends(name, ".tar.gz"))
			return mesh_fail(err, MESH_E_USAGE, "--package '%s': must be meshd_*.deb or mesh-*.tar.gz",
			                 name);
		if (access(name, R_OK))
			return mesh_fail(err, -errno, "--package %s", name);
	}
	return 0;
}

int package_find(struct packages *p, const json_t *facts, const char **out, struct mesh_err *err)
{
	if (p->named->n) {
		*out = package_pick(p->named, facts);
		return *out ? 0
		            : mesh_fail(err, MESH_E_INVALID, "no --package is for %s, %s: it needs %s", js(facts, "os"),
		                        js(facts, "arch"),
		                        *js(facts, "deb") ? "meshd_*.deb or mesh-*.tar.gz" : "mesh-*.tar.gz");
	}
	if (!p->packed)
		look_beside(p);
	*out = package_pick(&p->beside, facts);
	if (!*out && !p->packed)
		pack_own(p);
	p->packed = true;
	if (!*out && own_suits(p, facts))
		*out = p->own;
	return *out ? 0
	            : mesh_fail(err, MESH_E_NOT_FOUND,
	                        "there is no package for %s, %s: make one (`make deb`, or `make tarball` for other "
	                        "distributions) and name it with --package",
	                        js(facts, "os"), js(facts, "arch"));
}

void packages_fini(struct packages *p)
{
	if (p->dir)
		fs_remove_tree(p->dir);
	free(p->dir);
	free(p->own);
	strs_clear(&p->beside);
}
