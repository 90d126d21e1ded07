/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/core/buf.h"
#include "base/text/text.h"
#include "cli/core/command.h"

#define HELP_COLUMNS 80u
#define TERM_COLUMNS 34u /* the text of a flag begins here at the latest */

static const char *arg_name(const struct flag *f)
{
	static const char *const by_type[] = { "",      "string",   "list",  "int",    "uint",
		                               "float", "duration", "bytes", "decimal" };

	return f->arg ? f->arg : by_type[f->type];
}

char *flag_term(const struct flag *f)
{
	const char *arg = arg_name(f);

	return f->sh ? xasprintf("-%c, --%s%s%s", f->sh, f->name, *arg ? " " : "", arg)
	             : xasprintf("--%s%s%s", f->name, *arg ? " " : "", arg);
}

/* ---- lines of at most HELP_COLUMNS ---- */

static size_t columns_of(const char *text, size_t n)
{
	size_t columns = 0;

	for (size_t i = 0; i < n; i++)
		columns += (text[i] & 0xc0) != 0x80;
	return columns;
}

/* Prints the words of text from the column at on, and ends the line. Further lines begin at the column indent. */
static void print_wrapped(const char *text, size_t at, size_t indent)
{
	for (bool first = true; *(text += strspn(text, " \n")); first = false) {
		size_t n = strcspn(text, " \n"), room = HELP_COLUMNS - indent;
		/* A word that no line holds is broken behind a comma or a bar, if it has one. */
		for (size_t i = room; n > room && i > 0; i--)
			if (strchr(",|", text[i - 1]))
				n = i;
		if (at + !first + columns_of(text, n) > HELP_COLUMNS && at > indent)
			at = (size_t)printf("\n%*s", (int)indent, "") - 1;
		else if (!first)
			at += (size_t)printf(" ");
		printf("%.*s", (int)n, text);
		at += columns_of(text, n);
		text += n;
	}
	printf("\n");
}

/* Prints a term and its text, which begins at the column indent: below the term, if that is too long. */
static void print_row(const char *term, const char *text, size_t indent)
{
	size_t n = strlen(term);

	if (n + 1 > indent)
		printf("%.*s\n%*s", (int)n - (term[n - 1] == ' '), term, (int)indent, "");
	else
		printf("%-*s", (int)indent, term);
	print_wrapped(text, indent, indent);
}

/* Prints a line of a shell, which a backslash continues. Its comment goes above it. */
static void print_shell(const char *line)
{
	const char *comment = strstr(line, "  #");
	size_t indent = strspn(line, " "), at = indent;

	if (line[indent] == '#' || comment) {
		printf("%*s", (int)indent, "");
		print_wrapped(comment ? comment : line, indent, indent);
		if (line[indent] == '#')
			return;
	}
	const char *end = comment ? comment : line + strlen(line);
	printf("%*s", (int)indent, "");
	for (const char *word = line + indent, *p; word < end; word = p + strspn(p, " ")) {
		char quote = 0;
		/* A flag stays with its value. */
		bool flag = *word == '-';
		for (p = word; p < end && (quote || *p != ' ' || (flag && p + 1 < end && !strchr("- ", p[1]))); p++) {
			flag = flag && (quote || *p != ' ');
			quote = quote ? (*p == quote ? 0 : quote) : strchr("'\"", *p) ? *p : 0;
		}
		size_t n = columns_of(word, (size_t)(p - word));
		if (at > indent && *word != '\\' && at + 1 + n + (p < end ? 2 : 0) > HELP_COLUMNS)
			at = (size_t)printf(" \\\n%*s", (int)indent + 2, "") - 3;
		else if (at > indent)
			at += (size_t)printf(" ");
		printf("%.*s", (int)(p - word), word);
		at += n;
	}
	printf("\n");
}

static void print_example(const char *text)
{
	while (*text) {
		size_t n = strcspn(text, "\n");
		CLEAN_FREE char *line = xstrndup(text, n);
		if (columns_of(line, n) <= HELP_COLUMNS)
			printf("%s\n", line);
		else
			print_shell(line);
		text += n + (text[n] == '\n');
	}
}

/* The length of the line at text together with the lines behind it that begin at the column indent. */
static size_t block_length(const char *text, size_t indent)
{
	size_t n = strcspn(text, "\n");

	while (n && text[n] && strspn(text + n + 1, " ") == indent && !strchr("\n", text[n + 1 + indent]))
		n += 1 + strcspn(text + n + 1, "\n");
	return n;
}

static bool lines_fit(const char *text)
{
	for (size_t n; *text; text += n + (text[n] == '\n'))
		if (columns_of(text, n = strcspn(text, "\n")) > HELP_COLUMNS)
			return false;
	return true;
}

/* Paragraphs flow anew. An indented line is a command, or a row: a term, two or more spaces, and its text. */
static void print_more(const char *text)
{
	while (*text) {
		size_t indent = strspn(text, " "), first = strcspn(text, "\n");
		const char *gap = indent ? memmem(text + indent, first - indent, "  ", 2) : NULL;
		bool command = indent && !strncmp(text + indent, "meshctl ", 8);
		/* A term that fills its column has one space behind it. */
		if (indent && !gap && !command)
			gap = memchr(text + indent, ' ', first - indent);
		size_t column = gap ? (size_t)(gap - text) + strspn(gap, " ") : indent;
		size_t n = indent && !gap ? first : block_length(text, column);
		CLEAN_FREE char *block = xstrndup(text, n), *term = xstrndup(text, gap ? (size_t)(gap - text) : 0);
		if (lines_fit(block))
			printf("%s\n", block);
		else if (command)
			print_shell(block);
		else if (indent)
			print_row(term, block + column, MIN(column, 2 * HELP_COLUMNS / 3));
		else
			print_wrapped(block, 0, 0);
		text += n + (text[n] == '\n');
	}
}

/* ---- the help ---- */

static void print_flags(const struct flag *flags, size_t n, const char *title)
{
	size_t indent = 0;

	for (size_t i = 0; i < n; i++) {
		size_t w = strlen("  -x, --") + strlen(flags[i].name) + 1 + strlen(arg_name(&flags[i])) + 3;
		indent = MAX(indent, MIN(w, TERM_COLUMNS));
	}
	printf("\n%s:\n", title);
	for (size_t i = 0; i < n; i++) {
		const struct flag *f = &flags[i];
		const char *quote = f->type == F_STR ? "\"" : "";
		CLEAN_FREE char *name = flag_term(f), *term = xasprintf("  %s%s ", f->sh ? "" : "    ", name);
		CLEAN_FREE char *text = f->def && *f->def
		                                ? xasprintf("%s (default %s%s%s)", f->help, quote, f->def, quote)
		                                : xstrdup(f->help);
		print_row(term, text, indent);
	}
}

static void print_sub(const struct command *sub, size_t width)
{
	CLEAN_FREE char *term = xasprintf("  %s", sub->name);

	print_row(term, sub->summary, 2 + width + 3);
}

/* Scripts find the commands in the indented block below "Commands:", so titles and gaps are indented too. */
static void print_groups(const struct command *cmd, size_t width)
{
	const struct command_group *next = cmd->groups;

	printf("\nCommands:\n");
	for (const struct command *const *s = cmd->subs; *s; s++) {
		if (*s == next->first) {
			printf("%s  # %s\n", s == cmd->subs ? "" : "  \n", next->title);
			next++;
		}
		if (!(*s)->hidden)
			print_sub(*s, width);
	}
}

static void print_subs(const struct command *cmd)
{
	size_t width = 0;

	for (const struct command *const *s = cmd->subs; *s; s++)
		if (!(*s)->hidden)
			width = MAX(width, strlen((*s)->name));
	if (cmd->groups) {
		print_groups(cmd, width);
		return;
	}
	/* Commands with subcommands are listed first. */
	for (int groups = 1; groups >= 0; groups--) {
		bool any = false;
		for (const struct command *const *s = cmd->subs; *s; s++) {
			if ((*s)->hidden || ((*s)->subs != NULL) != groups)
				continue;
			if (!any)
				printf("\n%s:\n", groups ? "Management commands" : "Commands");
			any = true;
			print_sub(*s, width);
		}
	}
}

void help_print(const struct command *cmd, const char *path)
{
	CLEAN_FREE char *usage = xasprintf("%s%s %s", path, cmd->nflags && !cmd->subs ? " [OPTIONS]" : "",
	                                   cmd->subs    ? "COMMAND"
	                                   : cmd->usage ? cmd->usage
	                                                : "");

	print_row("Usage:", usage, strlen("Usage:  "));
	printf("\n");
	print_wrapped(cmd->summary, 0, 0);
	if (cmd->more) {
		printf("\n");
		print_more(cmd->more);
	}
	if (cmd->alias) {
		const char *last = strrchr(path, ' ');
		printf("\nAliases:\n  %s, %.*s %s\n", path, last ? (int)(last - path) : 0, path, cmd->alias);
	}
	if (cmd->subs)
		print_subs(cmd);
	if (cmd->nflags)
		print_flags(cmd->flags, cmd->nflags, "Options");
	if (!strchr(path, ' '))
		print_flags(global_flags, global_nflags, "Global options");
	if (cmd->example) {
		printf("\nExample:\n");
		print_example(cmd->example);
	}
	if (cmd->subs)
		printf("\nRun '%s COMMAND --help' for more about a command.\n", path);
}

/* ---- suggestions ---- */

const char *suggest(const char *word, const char *const *names, size_t n)
{
	const char *best = NULL;
	int best_d = strlen(word) > 4 ? 3 : 2;

	for (size_t i = 0; i < n; i++) {
		size_t len = strlen(word);
		int d = (int)text_distance(word, names[i]);
		if (len >= 2 && !strncmp(word, names[i], len))
			d = 1;
		if (d < best_d && d < (int)strlen(names[i])) {
			best = names[i];
			best_d = d;
		}
	}
	return best;
}
