/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl doctor": lists problems of the cluster, and what to do about them. */
#include <stdio.h>
#include <string.h>

#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/format.h"
#include "cli/core/show.h"

static const struct column columns[] = {
	{ "Severity", "STATUS" }, { "Check", "CHECK" },  { "Node", "NODE" },
	{ "Peer", "PEER" },       { "Text", "FINDING" }, { "Mend", "HOW TO MEND" },
};
static const struct list_view view = { columns, ARRAY_SIZE(columns),
	                               "table {{.Severity}}\t{{.Check}}\t{{.Node}}\t{{.Peer}}\t{{.Text}}", "Text" };

/* Prints each finding as a block, because the lines would be too long for a table. */
static void print_findings(const json_t *all)
{
	static const char *const marks[][2] = {
		{ "ok", "ok     " }, { "info", "info   " }, { "warning", "WARNING" }, { "error", "ERROR  " }
	};
	const json_t *f;
	size_t i;
	json_array_foreach(all, i, f) {
		const char *mark = js(f, "Severity"), *peer = js(f, "Peer"), *mend = js(f, "Mend");
		for (size_t k = 0; k < ARRAY_SIZE(marks); k++)
			if (!strcmp(marks[k][0], js(f, "Severity")))
				mark = marks[k][1];
		printf("%s  %-8s %s%s%s%s%s\n", mark, js(f, "Check"), js(f, "Node"), *peer ? " and " : "", peer,
		       *js(f, "Node") ? ": " : "", js(f, "Text"));
		if (*mend)
			printf("                   mend: %s\n", mend);
	}
}

static int run_doctor(struct cli *c, struct mesh_err *err)
{
	const char *format = flag_str(c, "format");
	JSON_CLEAN answer = NULL;
	int rc = api_get(c, &answer, err, "/_mesh/doctor%s", flag_bool(c, "no-connect") ? "?noconnect=1" : "");
	if (rc < 0)
		return rc;
	const json_t *all = jo(answer, "Findings");
	if (flag_bool(c, "full")) {
		CLEAN_FREE char *text = json_line(answer);
		terminal_data(text, strlen(text));
		putchar('\n');
	} else if (*format) {
		rc = list_print(&view, all, format, false, err);
	} else {
		JSON_CLEAN shown = json_escaped(all, false);
		print_findings(shown);
	}
	return rc < 0 ? rc : jb(answer, "Well") ? 0 : 1;
}

static const struct flag flags[] = {
	{ "format", 0, F_STR, NULL, NULL, "'table', 'table TEMPLATE', 'json' or a Go template for each finding" },
	{ "full", 0, F_BOOL, NULL, NULL, "Print all findings and every node's report as one JSON object" },
	{ "no-connect", 0, F_BOOL, NULL, NULL, "Open no connections to ports, names and tasks" },
};
const struct command cmd_doctor = {
	.name = "doctor",
	.summary = "Find problems of the nodes and their connections, and how to solve them",
	.more = "Every node checks itself and its connections to all others:\n"
		"\n"
		"  - the managers' control port (TCP), and the port that each manager announces\n"
		"  - the tunnel port (UDP), with packets through the data path itself\n"
		"  - the largest packet that arrives, to find links that silently drop large ones\n"
		"  - whether the traffic between nodes is encrypted where it should be, and passes\n"
		"  - clocks, versions, and the driver with its reason\n"
		"  - published ports that a process of a node listens on\n"
		"  - subnets of the cluster that overlap with a machine's network\n"
		"  - leftovers of other builds\n"
		"\n"
		"Services that are not well are listed too; \"meshctl why NAME\" says more about each.\n"
		"\n"
		"The nodes also open real connections: to each published TCP port at each of their addresses,\n"
		"for each name, and between the tasks of each network. A finding names the step where one ends.\n"
		"Programs see no client. Services that may sleep are left alone.\n"
		"\n"
		"If packets are lost, the finding names the nftables rule that drops them, if it is on one of\n"
		"the two nodes. The check then takes some seconds. Ask a manager. The exit status is 1 if there\n"
		"is an error.",
	.example = "  meshctl doctor\n  meshctl doctor --format json\n  meshctl doctor --full",
	FLAGS(flags),
	.run = run_doctor,
};
