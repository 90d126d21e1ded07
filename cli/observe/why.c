/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl why": says what is wrong with a service, task, stack or node, or with the way to the cluster itself. */
#include <errno.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/text/url.h"
#include "cli/commands.h"
#include "cli/core/dial.h"
#include "cli/core/format.h"
#include "cli/core/show.h"
#include "cli/observe/why_brief.h"
#include "cli/service/findings.h"

/* An answer like the daemon's, for what keeps the daemon from answering. Commands end with NULL. */
static json_t *own_answer(const char *cause, const char *text, const char *evidence, const char *mend,
                          const char *const *commands)
{
	json_t *lines = json_array(), *run = json_array();

	if (*evidence)
		json_array_append_new(lines, json_string(evidence));
	for (; *commands; commands++)
		json_array_append_new(run, json_string(*commands));
	return json_pack("{s:s,s:s,s:s,s:b,s:s,s:[{s:s,s:s,s:s,s:s,s:s,s:o,s:s,s:o}],s:[],s:[],s:[],s:[],s:[]}", "Kind",
	                 "cluster", "Name", "", "ID", "", "Well", 0, "Summary", "cannot be asked", "Findings",
	                 "Severity", "error", "Cause", cause, "Kind", "cluster", "Name", "", "Text", text, "Evidence",
	                 lines, "Mend", mend, "Commands", run, "Traffic", "Checked", "Untried", "Unknown", "Services");
}

static json_t *without_daemon(const struct cli *c, int rc, const struct mesh_err *err)
{
	const char *path = *c->host == '/' ? c->host : url_after(c->host, "unix");

	if (path && (rc == -EACCES || rc == -EPERM)) {
		CLEAN_FREE char *join = dial_way_in(path);
		CLEAN_FREE char *seen = xasprintf("%s: %s", path, mesh_code_text(rc));
		return own_answer(
			"permission", "this user may not use the daemon's socket", seen,
			join ? "join the socket's group, which is as good as root, and log in again; or use sudo"
			     : "use sudo",
			(const char *[]){ join ? join : "sudo meshctl why", NULL });
	}
	CLEAN_FREE char *text = xasprintf("no daemon answers at %s", c->host);
	if (!path)
		return own_answer("daemon", text, err->msg,
		                  "check the address, and that meshd runs there and listens on it",
		                  (const char *[]){ "systemctl status meshd   # on that machine", NULL });
	CLEAN_FREE char *seen = xasprintf("%s: %s", path, mesh_code_text(rc));
	return own_answer("daemon", text, seen, "start meshd on this machine, or name a machine that has it",
	                  (const char *[]){ "sudo systemctl start meshd", "meshctl -H ssh://USER@MANAGER why", NULL });
}

/* NULL: the node is a manager of a cluster, or no node of meshd. */
static json_t *without_cluster(struct cli *c)
{
	JSON_CLEAN info = NULL;

	if (api_get(c, &info, NULL, "/info") < 0 || jb(info, "Swarm.ControlAvailable"))
		return NULL;
	const char *state = js(info, "Swarm.LocalNodeState"), *error = js(info, "Swarm.Error");
	const char *addr = js(json_array_get(jo(info, "Swarm.RemoteManagers"), 0), "Addr"), *colon = strrchr(addr, ':');
	CLEAN_FREE char *there = xasprintf("meshctl -H ssh://%.*s why%s%s", colon ? (int)(colon - addr) : 7,
	                                   colon ? addr : "MANAGER", c->nargs ? " " : "", c->nargs ? c->args[0] : "");
	if (streq(state, "inactive"))
		return own_answer("cluster", "this node is in no cluster yet", "",
		                  "start a cluster here, or join one with the command that `meshctl swarm join-token "
		                  "worker` prints on its manager",
		                  (const char *[]){ "meshctl swarm init", NULL });
	if (streq(state, "locked"))
		return own_answer("locked", "this manager is locked since its restart", "", "give it the unlock key",
		                  (const char *[]){ "meshctl swarm unlock", NULL });
	if (streq(state, "active"))
		return own_answer("worker", "this node is a worker, and only managers know the cluster's state", "",
		                  "ask a manager", (const char *[]){ there, NULL });
	return own_answer("manager", "this node reaches no manager", error,
	                  "check that the managers run, and that their port 2377 is open to this node",
	                  (const char *[]){ there, NULL });
}

static int ask(struct cli *c, json_t **answer, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(c->nargs ? c->args[0] : ""), *kind = url_dup(flag_str(c, "type"));
	int rc = api_ping(c, err);

	if (rc < 0 && rc > -1000 && (*answer = without_daemon(c, rc, err)))
		return 0;
	if (!rc)
		rc = api_get(c, answer, err, "/_mesh/why?name=%s&kind=%s&connect=%d", name, kind,
		             !flag_bool(c, "no-connect"));
	if (rc && err->cause == CAUSE_NO_ROUTE)
		return mesh_fail(err, rc, "this daemon cannot explain: it is no meshd");
	if (rc != MESH_E_RUNTIME && rc != MESH_E_FORBIDDEN && rc != API_UNAVAILABLE)
		return rc;
	if (err->cause == CAUSE_NO_LEADER)
		*answer = own_answer(
			"quorum", "the managers have no leader, because half of them or more do not answer", err->msg,
			"bring managers back; only if they are lost for good, go on from this one alone",
			(const char *[]){ "systemctl start meshd   # on the other managers",
		                          "meshctl swarm init --force-new-cluster", NULL });
	else
		*answer = without_cluster(c);
	return *answer ? 0 : rc;
}

static void print_lines(const char *mark, const json_t *lines)
{
	const json_t *v;
	size_t i;

	json_array_foreach(lines, i, v)
		printf("%-9s%s\n", i ? "" : mark, js(v, ""));
}

static void print_summary(const json_t *escaped)
{
	const char *name = js(escaped, "Name");

	printf("%s%s%s: %s", js(escaped, "Kind"), *name ? " " : "", name, js(escaped, "Summary"));
	if (*js(escaped, "State"))
		printf("; %s: %s", js(escaped, "State"), js(escaped, "Reason"));
	putchar('\n');
}

/* The summary of a stack or the cluster has only the numbers. */
static void print_states(const json_t *escaped)
{
	static const char *const states[] = { "serving", "unknown" };
	if (*js(escaped, "State"))
		return;

	for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
		const char *mark = states[i];
		EACH(service, jo(escaped, "Services")) {
			if (!streq(js(service, "State"), states[i]))
				continue;
			printf("%-9s%s: %s\n", mark, js(service, "Name"), js(service, "Reason"));
			mark = "";
		}
	}
}

static void print_answer(const json_t *answer)
{
	JSON_CLEAN a = json_escaped(answer, false);
	const char *kind = js(a, "Kind");
	const json_t *v;
	size_t i;

	print_summary(a);
	json_array_foreach(jo(answer, "Findings"), i, v)
		finding_print(stdout, v, !streq(kind, "task") && !streq(js(v, "Name"), js(answer, "Name")));
	if (!jb(a, "Well"))
		return;
	print_states(a);
	print_lines("traffic", jo(a, "Traffic"));
	print_lines("checked", jo(a, "Checked"));
	print_lines("untried", jo(a, "Untried"));
	print_lines("unknown", jo(a, "Unknown"));
}

/* Returns NULL if the answer is to be printed in full. */
static char *brief_of(struct cli *c, const json_t *escaped)
{
	const char *kind = js(escaped, "Kind");
	struct winsize ws;

	if (flag_bool(c, "all") || !jb(escaped, "Well") || ioctl(STDOUT_FILENO, TIOCGWINSZ, &ws) < 0)
		return NULL;

	size_t rows = ws.ws_row ?: 24; /* A terminal may not know its size. */
	size_t columns = ws.ws_col ?: 80;
	if (streq(kind, "stack"))
		return why_brief_stack(escaped, rows, columns);
	if (streq(kind, "service") || streq(kind, "task"))
		return why_brief_service(escaped, columns);
	return NULL;
}

/* Returns false if the answer is to be printed in full. */
static bool print_brief(struct cli *c, const json_t *answer)
{
	JSON_CLEAN escaped = json_escaped(answer, false);
	CLEAN_FREE char *brief = brief_of(c, escaped);
	if (!brief)
		return false;

	print_summary(escaped);
	fputs(brief, stdout);
	puts("To see all of it, add --all.");
	return true;
}

static int run_why(struct cli *c, struct mesh_err *err)
{
	const char *format = flag_str(c, "format");
	JSON_CLEAN answer = NULL;
	int rc = ask(c, &answer, err);

	if (rc < 0)
		return rc;
	if (*format) {
		JSON_CLEAN one = json_pack("[O]", answer);
		rc = inspect_print(one, streq(format, "json") ? "{{json .}}" : format, err);
	} else if (!print_brief(c, answer)) {
		print_answer(answer);
	}
	return rc < 0 ? rc : jb(answer, "Well") ? 0 : 1;
}

static const struct flag flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "On a terminal, show the whole answer also without a warning" },
	FORMAT_ITEM_FLAG,
	{ "no-connect", 0, F_BOOL, NULL, NULL, "Open no connections to its ports and names" },
	{ "type", 0, F_STR, NULL, NULL, "What NAME is, if several things have it: service, task, stack or node",
	  "service task stack node" },
};
const struct command cmd_why = {
	.name = "why",
	.usage = "[NAME]",
	.summary = "Say what is wrong with a service, task, stack or node, and how to fix it",
	.more = "Looks at errors and exit codes of tasks, their logs, health checks and sockets, at what rules\n"
		"out each node, at names that tasks ask for in vain, at dropped packets, and at updates. Of a\n"
		"service without a warning it gives a few lines on a terminal; --all adds how traffic reaches it.\n"
		"A service is serving (a success was seen), failing, or unknown.\n"
		"Without NAME it looks at the whole cluster.\n"
		"\n"
		"The nodes connect to its TCP ports and its names, and the answer says what was checked.\n"
		"Programs see no client, and services that may sleep are left alone.\n"
		"\n"
		"Words in capitals in a command are for you to fill in. The exit status is 1 if something is\n"
		"wrong.",
	.example = "  meshctl why web\n"
		   "  meshctl why web.2\n"
		   "  meshctl why --type stack shop\n"
		   "  meshctl why --format json n2",
	FLAGS(flags),
	.run = run_why,
	.max = 1,
	.comp = "service",
};
