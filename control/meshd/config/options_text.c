/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What is written from the table of options: --help, the manual page, an example of the configuration file. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/text/roff.h"
#include "control/meshd/config/options.h"

static const char about[] = "The daemon of one node of a mesh cluster. It serves the Docker Engine API on a unix "
			    "socket; `meshctl` or `docker -H "
			    "unix://SOCKET` drives it. It runs in the foreground and logs to stderr. Tasks and their "
			    "traffic go on while it is "
			    "stopped or restarted.";
static const char sources[] = "Each option can also be a line of " CONFIG_FILE " (log-level = debug) or a variable "
			      "(MESHD_LOG_LEVEL=debug). The command line comes before the variable, and the variable "
			      "before the file.";

#define EXAMPLE_HELP "print a configuration file with all options"
#define FORGET_HELP "move the cluster's files aside; volumes, images and containers stay"
#define PURGE_HELP "end this node's containers, and remove its data, volumes too"

#define HELP_COLUMN 34
#define HELP_WIDTH 80

void options_variable(const struct option_row *r, char out[OPTION_VARIABLE_MAX])
{
	snprintf(out, OPTION_VARIABLE_MAX, "MESHD_%s", r->name);
	for (char *p = out; *p; p++)
		*p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
}

/* Breaks text between words; continuation lines start with indent and end before width. */
static void put_wrapped(struct buf *out, const char *text, const char *indent, size_t width)
{
	size_t column = strlen(indent), at = column;
	for (const char *p = text; *p;) {
		size_t n = strcspn(p, " ");
		if (at + n > width && at > column) {
			buf_printf(out, "\n%s", indent);
			at = column;
		}
		buf_printf(out, "%s%.*s", at > column ? " " : "", (int)n, p);
		at += n + 1;
		p += n + (p[n] == ' ');
	}
	buf_puts(out, "\n");
}

static char *help_of(const struct option_row *r)
{
	return r->value ? xasprintf("%s (default %s)", r->help, r->value) : xstrdup(r->help);
}

static void put_option(struct buf *out, const char *term, const char *help)
{
	char indent[HELP_COLUMN + 1];
	snprintf(indent, sizeof(indent), "%*s", HELP_COLUMN, "");
	if (strlen(term) >= HELP_COLUMN)
		buf_printf(out, "%s\n%s", term, indent);
	else
		buf_printf(out, "%-*s", HELP_COLUMN, term);
	put_wrapped(out, help, indent, HELP_WIDTH);
}

void options_help(struct buf *out)
{
	buf_puts(out, "Usage: meshd [OPTIONS]\n\n");
	put_wrapped(out, about, "", HELP_WIDTH);
	buf_puts(out, "\nOptions:\n");
	for (size_t i = 0; i < OPTION_ROWS; i++) {
		const struct option_row *r = &option_rows[i];
		CLEAN_FREE char *term = xasprintf("      --%s %s", r->name, r->arg), *help = help_of(r);
		put_option(out, term, help);
	}
	put_option(out, "      --config-example", EXAMPLE_HELP);
	put_option(out, "      --forget-cluster", FORGET_HELP);
	put_option(out, "      --purge", PURGE_HELP);
	put_option(out, "  -v, --version", "print the version");
	put_option(out, "  -h, --help", "print this");
	buf_puts(out, "\n");
	put_wrapped(out, sources, "", HELP_WIDTH);
	buf_puts(out, "\nThen, on the first machine:  meshctl swarm init\n");
}

void options_manual(struct buf *out)
{
	roff_begin(out, "meshd", 8, "the daemon of one node of a mesh cluster");
	roff_section(out, "SYNOPSIS");
	roff_lines(out, "meshd [OPTIONS]");
	roff_section(out, "DESCRIPTION");
	roff_text(out, about);
	roff_section(out, "OPTIONS");
	roff_text(out, sources);
	for (size_t i = 0; i < OPTION_ROWS; i++) {
		CLEAN_FREE char *term = xasprintf("--%s %s", option_rows[i].name, option_rows[i].arg);
		CLEAN_FREE char *help = help_of(&option_rows[i]);
		roff_item(out, term, help);
	}
	roff_item(out, "--config-example", EXAMPLE_HELP);
	roff_item(out, "--forget-cluster", FORGET_HELP);
	roff_item(out, "--purge", PURGE_HELP);
	roff_section(out, "ENVIRONMENT");
	roff_text(out,
	          "A variable of an option that may be repeated holds all its values, with commas between them. An "
	          "empty variable counts as none; with an empty MESHD_CONFIG no file is read.");
	roff_section(out, "FILES");
	roff_item(out, CONFIG_FILE,
	          "options, one a line: NAME = VALUE. A # at the start of a line or behind a space begins a comment. A "
	          "value may stand in single or double quotes, which keep spaces and # as they are.");
	roff_section(out, "SEE ALSO");
	roff_text(out, "meshctl(1)");
}

void options_example(struct buf *out)
{
	buf_puts(out, "# Options of meshd, one a line: NAME = VALUE. Each is described in meshd(8).\n"
	              "# Then: systemctl restart meshd. Tasks and their traffic go on meanwhile.\n");
	for (size_t i = 1; i < OPTION_ROWS; i++) { /* without --config */
		const struct option_row *r = &option_rows[i];
		buf_puts(out, "\n# ");
		put_wrapped(out, r->help, "# ", 100);
		buf_printf(out, "#%s = %s\n", r->name, r->value ? r->value : r->arg);
	}
}
