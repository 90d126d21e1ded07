/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A plan as people and scripts read it. */
#include "cli/adopt/plan/plan.h"
#include "cli/core/table.h"
#include "cli/core/units.h"

static void put_machine(const json_t *m, struct buf *out)
{
	buf_printf(out, "%s\t%s\t%s\n", js(m, "Name"), js(m, "Role"), js(m, "Target"));
}

static void put_service(const json_t *s, struct buf *out)
{
	CLEAN_FREE char *nodes = jjoin(jo(s, "Nodes"), "");

	buf_printf(out, "%s\t%.0f\t%s\t", js(s, "Name"), jf(s, "Running"), nodes);
	if (jf(s, "Running"))
		buf_printf(out, "about %.0f s\n", jf(s, "AwaySeconds"));
	else
		buf_puts(out, "does not run\n");
}

static void put_copy(const json_t *o, struct buf *out)
{
	char size[32] = "mounted, not copied";

	if (!json_is_false(jo(o, "Copy")))
		format_size(jf(o, "Bytes"), 3, size, sizeof(size));
	buf_printf(out, "%.*s\t%s\t%s\n", (int)strcspn(js(o, "Name"), "@"), js(o, "Name"), js(o, "Node"), size);
}

static void put_port(const json_t *p, struct buf *out)
{
	CLEAN_FREE char *here = jjoin(jo(p, "FromHere"), "");
	CLEAN_FREE char *nodes = jjoin(jo(p, "FromNodes"), "");

	buf_printf(out, "%.0f\t%s\t%s\t%s\n", jf(p, "Port"), js(p, "Of"), *here ? here : "-", *nodes ? nodes : "-");
}

static void put_table(const json_t *rows, const char *header, void (*put)(const json_t *, struct buf *),
                      struct buf *out)
{
	CLEAN_BUF struct buf text = { 0 };

	if (!json_array_size(rows))
		return;
	buf_puts(&text, header);
	EACH(row, rows)
		put(row, &text);
	table_format(buf_str(&text), out);
	buf_puts(out, "\n");
}

static void put_lines(const json_t *lines, const char *title, struct buf *out)
{
	if (!json_array_size(lines))
		return;
	buf_printf(out, "%s:\n", title);
	EACH(line, lines)
		buf_printf(out, "  %s\n", js(line, ""));
	buf_puts(out, "\n");
}

static void put_setup(const json_t *setup, bool carried, struct buf *out)
{
	JSON_CLEAN lines = json_array();

	EACH(row, setup) {
		CLEAN_FREE char *nodes = jjoin(jo(row, "Nodes"), "");
		if (jb(row, "Carried") == carried)
			json_array_append_new(lines, json_sprintf("%s: %s %s: %s", nodes, js(row, "Kind"),
			                                          js(row, "Name"), js(row, "Text")));
	}
	put_lines(lines, carried ? "Carried over" : "Not carried over", out);
}

void adopt_plan_format(const json_t *plan, struct buf *out)
{
	static const char *const kinds[] = { "Networks", "Secrets", "Configs" };

	put_table(jo(plan, "Machines"), "MACHINE\tROLE\tSSH\n", put_machine, out);
	put_table(jo(plan, "Services"), "SERVICE\tTASKS\tNODES\tAWAY\n", put_service, out);
	put_table(jo(plan, "Volumes"), "VOLUME\tNODE\tSIZE\n", put_copy, out);
	put_table(jo(plan, "Images"), "IMAGE\tNODE\tSIZE\n", put_copy, out);
	put_table(jo(plan, "Ports"), "TCP PORT\tOF\tOPEN FROM HERE\tOPEN FROM NODES\n", put_port, out);
	size_t before = out->len;
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		CLEAN_FREE char *names = jjoin(jo(plan, kinds[i]), "Name");
		if (*names)
			buf_printf(out, "%s: %s\n", kinds[i], names);
	}
	buf_puts(out, out->len > before ? "\n" : "");
	put_setup(jo(plan, "Setup"), true, out);
	put_setup(jo(plan, "Setup"), false, out);
	put_lines(jo(plan, "Notes"), "Notes", out);
	put_lines(jo(plan, "Errors"), "Errors", out);
}

json_t *adopt_plan_summary(const json_t *plan)
{
	static const char *const shown[][2] = { { "Services", "Name Running Nodes AwaySeconds MeasuredSeconds" },
		                                { "Volumes", "Name Node From Copy Bytes" },
		                                { "Images", "Name Node ID" },
		                                { "Networks", "Name" },
		                                { "Secrets", "Name" },
		                                { "Configs", "Name" } };
	json_t *summary = jpick(plan, "Errors Notes Machines Setup Ports ChangedPorts");

	for (size_t i = 0; i < ARRAY_SIZE(shown); i++) {
		json_t *list = jarray(summary, shown[i][0]);
		EACH(o, jo(plan, shown[i][0]))
			json_array_append_new(list, jpick(o, shown[i][1]));
	}
	return summary;
}
