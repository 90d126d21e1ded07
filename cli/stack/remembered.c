/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/remembered.h"

#include <libgen.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "cli/core/api.h"
#include "cli/stack/files.h"
#include "cli/stack/release/objects.h"

void remembered_fini(struct remembered *r)
{
	strs_clear(&r->env_files);
}

/* ---- recording ---- */

/* Returns the way from a folder to a path. Both are absolute and clean. */
static char *relative_path(const char *folder, const char *path)
{
	CLEAN_FREE char *above = xstrdup(folder);
	struct buf way = { 0 };

	for (; strlen(above) > 1 && !path_below(path, above); *strrchr(above, '/') = '\0')
		buf_puts(&way, "../");
	buf_puts(&way, (strlen(above) > 1 ? path_below(path, above) : path) + 1);
	return buf_take_str(&way);
}

/* A file of the project is recorded relative to the stack file, so that another checkout uses its own. */
static char *recorded_path(const char *folder, const char *given)
{
	CLEAN_FREE char *copy = xstrdup(given);
	CLEAN_FREE char *dir = realpath(dirname(copy), NULL);
	const char *slash = strrchr(given, '/');
	CLEAN_FREE char *joined = xasprintf("%s/%s", dir ?: "", slash ? slash + 1 : given);
	CLEAN_FREE char *path = path_clean(joined);

	if (*given == '/' && !path_below(path, folder))
		return xstrdup(given);
	return relative_path(folder, path);
}

void remembered_record(const struct remembered *r, json_t *source)
{
	JSON_CLEAN paths = json_array();

	for (size_t i = 0; i < r->env_files.n; i++) {
		CLEAN_FREE char *path = recorded_path(js(source, "Folder"), r->env_files.v[i]);
		if (!streq(r->env_files.v[i], "/dev/null"))
			json_array_append_new(paths, json_string(path));
	}
	if (json_array_size(paths))
		jset(source, "Options.EnvFiles", json_incref(paths));
}

/* ---- recalling ---- */

/* *source stays NULL if no release has files, or if the user may only read. */
static int fetch_source(struct cli *c, const char *stack, json_t **source, long long *release, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(stack);
	JSON_CLEAN about = NULL;
	int rc = api_get(c, &about, err, "/_mesh/stacks/%s", name);

	EACH(one, jo(about, "Releases")) {
		if (!jb(one, "HasSource"))
			continue;
		*release = ji(one, "Number");
		rc = api_get(c, source, err, "/_mesh/stacks/%s/source?release=%lld", name, *release);
		break;
	}
	if (rc != MESH_E_FORBIDDEN && !stack_route_missing(c, rc))
		return rc;
	*err = (struct mesh_err){ 0 };
	return 0;
}

/* Returns a recorded path as it is reached from the current directory. */
static char *local_path(struct cli *c, const char *recorded)
{
	const struct str_list *files = flag_list(c, "compose-file");
	CLEAN_FREE char *first = xstrdup(files->n ? files->v[0] : "");

	first[strcspn(first, ",")] = '\0';
	const char *slash = strrchr(first, '/');
	if (*recorded == '/' || !slash)
		return xstrdup(recorded);
	return xasprintf("%.*s%s", (int)(slash + 1 - first), first, recorded);
}

static int recall_env_files(struct cli *c, const json_t *source, long long release, struct remembered *out,
                            struct mesh_err *err)
{
	CLEAN_BUF struct buf flags = { 0 };

	EACH(recorded, jo(source, "Options.EnvFiles")) {
		CLEAN_FREE char *path = local_path(c, js(recorded, ""));
		if (access(path, F_OK))
			return mesh_fail(
				err, MESH_E_NOT_FOUND,
				"release %lld was deployed with --env-file %.200s, which is missing here. Name "
				"the file with --env-file, or go on without it: --env-file /dev/null",
				release, path);
		strs_add(&out->env_files, path);
		buf_printf(&flags, " --env-file %s", path);
	}

	if (flags.len)
		fprintf(stderr, "note: using%s, as release %lld did. To end that: --env-file /dev/null\n",
		        buf_str(&flags), release);
	return 0;
}

int remembered_fetch(struct cli *c, const char *stack, struct remembered *out, struct mesh_err *err)
{
	JSON_CLEAN source = NULL;
	long long release = 0;

	strs_add_all(&out->env_files, flag_list(c, "env-file"));
	out->with_files = flag_bool(c, "with-files");
	if (getenv(STACK_ISOLATED))
		return 0;

	int rc = fetch_source(c, stack, &source, &release, err);
	if (rc)
		return rc;

	if (!flag_given(c, "with-files") && jo(source, "Options.Shipped")) {
		out->with_files = true;
		fprintf(stderr, "note: using --with-files, as release %lld did. To end that: --with-files=false\n",
		        release);
	}
	return flag_given(c, "env-file") ? 0 : recall_env_files(c, source, release, out, err);
}
