/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/package.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/os/fs.h"
#include "base/core/version.h"
#include "cli/core/api.h"
#include "cli/core/program.h"
#include "cli/machine/facts.h"
#include "cli/machine/remote.h"
#include "cli/machine/scripts.h"

#define DESCRIPTION_MAX 4096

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

static bool is_archive_for(const char *name, const json_t *facts)
{
	return is_for(name, '-', ".tar.gz", js(facts, "arch"));
}

const char *package_pick(const struct str_list *names, const json_t *facts)
{
	for (size_t i = 0; i < names->n; i++)
		if (is_for(names->v[i], '_', ".deb", js(facts, "deb")))
			return names->v[i];
	for (size_t i = 0; i < names->n; i++)
		if (is_archive_for(names->v[i], facts))
			return names->v[i];
	return NULL;
}

/* "12" of "debian 12"; "" for another distribution, and for Debian's testing. */
static const char *debian_release(const json_t *facts)
{
	const char *text = js(facts, "distribution");

	return strncmp(text, "debian ", 7) ? "" : text + 7;
}

static bool differ(const char *a, const char *b)
{
	return *a && *b && !streq(a, b);
}

/* The release of glibc in a distribution, or "" if it is not known. */
static const char *libc_of(const char *distribution)
{
	static const char *const known[][2] = {
		{ "debian 11", "2.31" },    { "debian 12", "2.36" },    { "debian 13", "2.41" },
		{ "ubuntu 20.04", "2.31" }, { "ubuntu 22.04", "2.35" }, { "ubuntu 24.04", "2.39" },
		{ "ubuntu 25.04", "2.41" }, { "ubuntu 25.10", "2.42" }, { "ubuntu 26.04", "2.43" },
		{ "fedora 41", "2.40" },    { "fedora 42", "2.41" },    { "fedora 43", "2.42" },
		{ "almalinux 8", "2.28" },  { "almalinux 9", "2.34" },  { "almalinux 10", "2.39" },
		{ "rocky 8", "2.28" },      { "rocky 9", "2.34" },      { "rocky 10", "2.39" },
		{ "centos 9", "2.34" },     { "centos 10", "2.39" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
		size_t n = strlen(known[i][0]);
		if (starts_with(distribution, known[i][0]) && (!distribution[n] || distribution[n] == '.'))
			return known[i][1];
	}
	return "";
}

json_t *package_image_facts(const char *distribution, const char *arch)
{
	static const char *const without_dpkg[] = { "almalinux", "centos", "fedora", "opensuse", "rhel", "rocky" };
	const char *deb = streq(arch, "aarch64") ? "arm64" : streq(arch, "x86_64") ? "amd64" : arch;

	for (size_t i = 0; i < ARRAY_SIZE(without_dpkg); i++)
		if (starts_with(distribution, without_dpkg[i]))
			deb = "";
	return json_pack("{s:b,s:s,s:s,s:s,s:s,s:s}", "image", true, "arch", arch, "deb", deb, "distribution",
	                 distribution, "libc", libc_of(distribution), "os",
	                 *distribution ? distribution : "these machines");
}

/*
 * A Debian package names the libraries of the release that built it. On a machine that exists apt decides, and an archive
 * can follow. An image must be of that release, which a derivative such as Mint shows by its glibc.
 */
static bool is_for_another_image(const json_t *built_for, const json_t *facts)
{
	const char *built_on = js(built_for, "distribution");

	if (!jb(facts, "image") || !differ(built_on, js(facts, "distribution")))
		return false;
	return *libc_of(built_on) || !streq(js(built_for, "libc"), js(facts, "libc"));
}

int package_fits(const char *name, const json_t *built_for, const json_t *facts, struct mesh_err *err)
{
	const char *base = strrchr(name, '/') ? strrchr(name, '/') + 1 : name;
	bool deb = package_is_deb(name);
	const char *arch = deb ? "deb" : "arch";

	if (deb && !*js(facts, "deb"))
		return mesh_fail(err, MESH_E_INVALID, "%s needs dpkg", base);
	if (differ(js(built_for, arch), js(facts, arch)))
		return mesh_fail(err, MESH_E_INVALID, "%s is for %s", base, js(built_for, arch));
	if (deb && differ(debian_release(built_for), debian_release(facts)))
		return mesh_fail(err, MESH_E_INVALID, "%s is for Debian %s and does not install on %s", base,
		                 debian_release(built_for), debian_release(facts));
	if (deb && is_for_another_image(built_for, facts))
		return mesh_fail(err, MESH_E_INVALID, "%s needs the libraries of %s", base,
		                 js(built_for, "distribution"));
	if (!deb && *js(facts, "libc") && strverscmp(js(built_for, "libc"), js(facts, "libc")) > 0)
		return mesh_fail(err, MESH_E_INVALID, "%s needs glibc %s, not %s", base, js(built_for, "libc"),
		                 js(facts, "libc"));
	return 0;
}

static const json_t *describe(struct packages *p, const char *name)
{
	struct buf script = { 0 }, said = { 0 };
	json_t *facts = json_object_get(p->built_for, name);

	if (facts)
		return facts;
	shell_set(&script, "file", name);
	buf_puts(&script, script_describe);
	const char *argv[] = { "/bin/sh", "-c", buf_str(&script), NULL };
	(void)program_run(argv, &(struct buf){ 0 }, false, &said, NULL); /* A failure leaves no facts to parse. */
	if (said.len > DESCRIPTION_MAX)
		said.len = DESCRIPTION_MAX;
	if (facts_parse(buf_str(&said), said.len, &facts, NULL))
		facts = json_object();
	if (!p->built_for)
		p->built_for = json_object();
	json_object_set_new_nocheck(p->built_for, name, facts);
	buf_fini(&script);
	buf_fini(&said);
	return facts;
}

const char *package_archive(const struct packages *p, const json_t *facts)
{
	const struct str_list *names = p->named->n ? p->named : &p->beside;

	for (size_t i = 0; i < names->n; i++)
		if (is_archive_for(names->v[i], facts) &&
		    !package_fits(names->v[i], json_object_get(p->built_for, names->v[i]), facts, NULL))
			return names->v[i];
	return NULL;
}

/* As package_pick, among the files that fit. why gets the reason of the first one that does not. */
static const char *pick_fitting(struct packages *p, const struct str_list *names, const json_t *facts,
                                struct mesh_err *why)
{
	CLEAN_FREE char **v = xcalloc(names->n + 1, sizeof(*v));
	struct str_list fitting = { v, 0 };

	for (size_t i = 0; i < names->n; i++)
		if (!package_fits(names->v[i], describe(p, names->v[i]), facts, *why->msg ? NULL : why))
			v[fitting.n++] = names->v[i];
	return package_pick(&fitting, facts);
}

/* Files of this build where `make deb` and `make tarball` put them: beside this program, and in debian13-arm64/ and the like. */
static void look_beside(struct packages *p)
{
	char self[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	glob_t found = { 0 };

	self[n > 0 ? n : 0] = 0;
	if (n <= 0 || !strrchr(self, '/'))
		return;
	*strrchr(self, '/') = 0;
	struct buf pattern = { 0 };
	for (const char *c = self; *c; c++)
		buf_printf(&pattern, "%s%c", strchr("*?[{},\\", *c) ? "\\" : "", *c);
	buf_printf(&pattern, "/{,debian*/}{meshd_%s_*.deb,mesh-%s-*.tar.gz}", mesh_version, mesh_version);
	if (!glob(buf_str(&pattern), GLOB_BRACE, NULL, &found))
		for (size_t i = 0; i < found.gl_pathc; i++)
			strs_add(&p->beside, found.gl_pathv[i]);
	globfree(&found);
	buf_fini(&pattern);
}

static void pack_own(struct packages *p)
{
	char dir[] = "/tmp/mesh-package-XXXXXX";

	if (!mkdtemp(dir))
		return;
	p->dir = xstrdup(dir);
	CLEAN_FREE char *script = xasprintf("%s/pack.sh", dir);
	if (fs_write(script, script_pack, strlen(script_pack), 0600, FS_CACHED, NULL))
		return;

	CLEAN_BUF struct buf said = { 0 };
	if (program_run((const char *[]){ "sh", script, dir, NULL }, &(struct buf){ 0 }, false, &said, NULL))
		return;
	size_t length = strcspn(buf_str(&said), "\n");
	if (length)
		p->own = xstrndup(buf_str(&said), length);
}

/* The files that are installed here, if they are of this program's build and fit. */
static const char *pick_own(struct packages *p, const json_t *facts, struct mesh_err *why)
{
	if (!p->packed)
		pack_own(p);
	p->packed = true;
	if (!p->own)
		return NULL;
	const char *release = js(describe(p, p->own), "release");
	if (streq(release, mesh_version))
		return package_fits(p->own, describe(p, p->own), facts, *why->msg ? NULL : why) ? NULL : p->own;
	(void)mesh_fail(*why->msg ? NULL : why, MESH_E_VERSION, "the meshd that is installed here is another build");
	return NULL;
}

int packages_check(struct packages *p, const char **release, struct mesh_err *err)
{
	const char *named = "";

	for (size_t i = 0; i < p->named->n; i++) {
		const char *name = p->named->v[i];
		if (!ends(name, ".deb") && !ends(name, ".tar.gz"))
			return mesh_fail(err, MESH_E_USAGE, "--package '%s': must be meshd_*.deb or mesh-*.tar.gz",
			                 name);
		if (access(name, R_OK))
			return mesh_fail(err, -errno, "--package %s", name);
		const char *its = js(describe(p, name), "release");
		if (differ(its, named))
			return mesh_fail(err, MESH_E_USAGE,
			                 "--package: these are of two builds, %s and %s: name those of one", named,
			                 its);
		named = *its ? its : named;
	}
	*release = *named ? named : mesh_version;
	return 0;
}

/* An archive of Debian 12 needs glibc 2.34, so it runs on most other distributions. */
static char *how_to_make(const json_t *facts)
{
	const char *release = debian_release(facts), *machine = js(facts, "arch");
	const char *arch = streq(machine, "aarch64") ? "arm64" : streq(machine, "x86_64") ? "amd64" : NULL;

	if (!arch)
		return xstrdup("meshd runs on x86_64 and aarch64 only");
	if (streq(release, "12") || streq(release, "13"))
		return xasprintf("make one with `make deb DEBIAN=%s ARCH=%s` and name it with --package", release,
		                 arch);
	if (*js(facts, "libc") && strverscmp(js(facts, "libc"), "2.34") < 0)
		return xstrdup("its glibc is older than 2.34: choose a later system, or build meshd on this one");
	return xasprintf("make an archive with `make tarball DEBIAN=12 ARCH=%s` and name it with --package", arch);
}

int package_find(struct packages *p, const json_t *facts, const char **out, struct mesh_err *err)
{
	struct mesh_err why = { 0 };

	if (!p->named->n && !p->beside.n)
		look_beside(p);
	*out = pick_fitting(p, p->named->n ? p->named : &p->beside, facts, &why);
	if (!*out && !p->named->n)
		*out = pick_own(p, facts, &why);
	if (*out)
		return 0;
	CLEAN_FREE char *mend = how_to_make(facts);
	return mesh_fail(err, p->named->n ? MESH_E_INVALID : MESH_E_NOT_FOUND, "%s for %s, %s%s%s; %s",
	                 p->named->n ? "no --package is" : "there is no package", js(facts, "os"), js(facts, "arch"),
	                 *why.msg ? ": " : "", why.msg, mend);
}

void packages_fini(struct packages *p)
{
	if (p->dir)
		fs_remove_tree(p->dir);
	free(p->dir);
	free(p->own);
	json_decref(p->built_for);
	strs_clear(&p->beside);
}
