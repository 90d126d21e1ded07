/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/discovery.h"

#include "control/agent/volume/volume_disk.h"

static const char *const endings[] = { ".sock", ".spec", ".json" };

static struct plugin_file *read_file(const char *path, const char *ending)
{
	bool is_socket = streq(ending, ".sock");
	CLEAN_BUF struct buf text = { 0 };
	struct stat st;
	if (stat(path, &st) || !(is_socket ? S_ISSOCK(st.st_mode) : S_ISREG(st.st_mode)))
		return NULL;
	struct plugin_file *f = XNEW(struct plugin_file);
	fs_identity(&st, f->identity);
	if (is_socket)
		buf_printf(&text, "unix://%s", path);
	else if (fs_read(path, PLUGIN_SPEC_MAX, &text, &f->err))
		return f;
	if (plugin_spec_parse(text.data, text.len, streq(ending, ".json"), &f->address, &f->err))
		(void)mesh_wrap(&f->err, f->err.code, "%s", path);
	return f;
}

static struct plugin_file *find(const char *dir, const char *name)
{
	struct plugin_file *f = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(endings) && !f; i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s%s", dir, name, endings[i]);
		CLEAN_FREE char *nested = xasprintf("%s/%s/%s%s", dir, name, name, endings[i]);
		f = read_file(path, endings[i]);
		if (!f)
			f = read_file(nested, endings[i]);
	}
	return f;
}

static char *name_of(const char *entry)
{
	const char *dot = strrchr(entry, '.');
	for (size_t i = 0; i < ARRAY_SIZE(endings); i++)
		if (streq(dot, endings[i]))
			return xstrndup(entry, (size_t)(dot - entry));
	return xstrdup(entry);
}

void plugins_discover(const struct str_list *dirs, struct map *out)
{
	for (size_t i = 0; i < dirs->n; i++) {
		CLEAN_DIR DIR *d = opendir(dirs->v[i]);
		for (const struct dirent *e; d && out->count < PLUGINS_MAX && (e = readdir(d));) {
			CLEAN_FREE char *name = name_of(e->d_name);
			if (!volume_name_ok(name) || streq(name, "local") || map_has(out, name))
				continue;
			struct plugin_file *f = find(dirs->v[i], name);
			if (f)
				map_put(out, name, f);
		}
	}
}
