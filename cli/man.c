/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes manual pages from the command table: meshctl(1) and one for each group of commands. */
#include <stdio.h>
#include <string.h>

#include "base/os/fs.h"
#include "base/text/roff.h"
#include "cli/commands.h"
#include "cli/core/command.h"

static void put_flags(struct buf *out, const struct flag *flags, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		CLEAN_FREE char *term = flag_term(&flags[i]);
		const char *def = flags[i].def && *flags[i].def ? flags[i].def : NULL;
		CLEAN_FREE char *text = def ? xasprintf("%s (default %s)", flags[i].help, def) : xstrdup(flags[i].help);
		roff_item(out, term, text);
	}
}

/* Writes the section of one command. */
static void put_command(struct buf *out, const struct command *c, const char *path)
{
	CLEAN_FREE char *usage = xasprintf("%s%s%s%s", path, c->nflags ? " [OPTIONS]" : "", c->usage ? " " : "",
	                                   c->usage ? c->usage : "");

	roff_section(out, path);
	roff_lines(out, usage);
	roff_text(out, c->summary);
	if (c->more)
		roff_text(out, c->more);
	if (c->alias) {
		CLEAN_FREE char *also = xasprintf("Also: %s", c->alias);
		roff_text(out, also);
	}
	put_flags(out, c->flags, c->nflags);
	if (c->example)
		roff_lines(out, c->example);
}

static void put_all(struct buf *out, const struct command *c, const char *path)
{
	if (!c->subs)
		put_command(out, c, path);
	for (const struct command *const *s = c->subs; s && *s; s++) {
		CLEAN_FREE char *sub = xasprintf("%s %s", path, (*s)->name);
		if (!(*s)->hidden)
			put_all(out, *s, sub);
	}
}

static int save(struct buf *page, const char *dir, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s.1", dir, name);
	int rc = fs_write(path, page->data, page->len, 0644, FS_CACHED, err);

	buf_fini(page);
	return rc;
}

static int group_page(const char *dir, const struct command *c, struct mesh_err *err)
{
	CLEAN_FREE char *name = xasprintf("meshctl-%s", c->name);
	CLEAN_FREE char *path = xasprintf("meshctl %s", c->name);
	struct buf page = { 0 };

	roff_begin(&page, name, 1, c->summary);
	if (c->more)
		roff_text(&page, c->more);
	put_all(&page, c, path);
	roff_section(&page, "SEE ALSO");
	roff_text(&page, "meshctl(1), meshd(8)");
	return save(&page, dir, name, err);
}

int man_pages(const struct command *root, const char *dir, struct mesh_err *err)
{
	struct buf page = { 0 };
	int rc = 0;

	roff_begin(&page, "meshctl", 1, root->summary);
	roff_section(&page, "SYNOPSIS");
	roff_lines(&page, "meshctl [GLOBAL OPTIONS] COMMAND");
	roff_section(&page, "DESCRIPTION");
	roff_text(&page, root->more);
	roff_section(&page, "OPTIONS");
	put_flags(&page, global_flags, global_nflags);
	roff_section(&page, "GROUPS OF COMMANDS");
	for (const struct command *const *s = root->subs; *s && !rc; s++) {
		if ((*s)->hidden || !(*s)->subs)
			continue;
		CLEAN_FREE char *name = xasprintf("meshctl-%s(1)", (*s)->name);
		roff_item(&page, name, (*s)->summary);
		rc = group_page(dir, *s, err);
	}
	for (const struct command *const *s = root->subs; *s; s++) {
		CLEAN_FREE char *path = xasprintf("meshctl %s", (*s)->name);
		if (!(*s)->hidden && !(*s)->subs)
			put_command(&page, *s, path);
	}
	roff_section(&page, "EXAMPLES");
	roff_lines(&page, root->example);
	roff_section(&page, "SEE ALSO");
	roff_text(&page, "meshd(8)");
	return rc < 0 ? (buf_fini(&page), rc) : save(&page, dir, "meshctl", err);
}
