/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/adopt.h"

#include "cli/adopt/directions.h"
#include "cli/adopt/observe.h"

static void print_json(const struct adoption *a, int rc, const struct mesh_err *err)
{
	JSON_CLEAN summary = adopt_plan_summary(a->plan);

	jset(summary, "State",
	     json_string(rc < 0                    ? "failed"
	                 : rc                      ? "planned"
	                 : flag_bool(a->c, "undo") ? "undone"
	                                           : "adopted"));
	jset(summary, "Error", json_string(rc < 0 ? mesh_err_text(err, rc) : ""));
	CLEAN_FREE char *text = json_line(summary);
	puts(text);
}

static void adoption_fini(struct adoption *a)
{
	json_t *owned[] = { a->record, a->record_back, a->survey, a->plan, a->probes, a->secrets, a->tokens };

	hosts_fini(a);
	fleet_fini(&a->fleet);
	for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
		json_decref(owned[i]);
}

static int run_adopt(struct cli *c, struct mesh_err *err)
{
	const char *format = flag_str(c, "format");
	struct adoption a = { .c = c, .json = *format };

	if (*format && !streq(format, "json"))
		return mesh_fail(err, MESH_E_USAGE, "--format '%s': must be json", format);
	fleet_init(&a.fleet, flag_list(c, "package"), true);
	a.fleet.tells_later = true;
	int rc = packages_check(&a.fleet.packages, &a.fleet.release, err) ?: observe_hosts(&a, err);
	if (!rc)
		rc = flag_bool(c, "undo") ? adopt_undo(&a, err) : adopt_forward(&a, err);
	if (rc && a.late.code)
		fprintf(stderr, "%s\n", a.late.msg);
	if (!rc && a.late.code) {
		*err = a.late;
		rc = err->code;
		a.on_failure = flag_bool(c, "undo")
		                       ? "All else is done. See `docker service ps --no-trunc SERVICE`."
		                       : "All else is done. See `meshctl why SERVICE`, or return with --undo.";
	}
	if (a.json)
		print_json(&a, rc, err);
	adoption_fini(&a);
	if (rc >= 0 || !a.on_failure)
		return rc < 0 ? rc : 0;
	fprintf(stderr, "%s\n%s\n", mesh_err_text(err, rc), a.on_failure);
	return 1;
}

static const struct flag flags[] = {
	{ "dry-run", 'n', F_BOOL, NULL, NULL, "Only print the plan" },
	{ "format", 0, F_STR, NULL, NULL, "'json': the plan and the result as one object, without progress", "json" },
	{ "identity", 'i', F_STR, "FILE", NULL, "ssh's private key" },
	{ "keep-firewall", 0, F_BOOL, NULL, NULL, "Do not open ports in ufw or firewalld" },
	{ "option", 'o', F_LIST, "OPTION", NULL, "An option of ssh, as in its configuration file" },
	{ "package", 0, F_LIST, "FILE", NULL, "The package to install: meshd_*.deb or mesh-*.tar.gz" },
	{ "port", 'p', F_UINT, NULL, NULL, "ssh's port" },
	{ "skip", 0, F_LIST, "SERVICE", NULL, "Leave this service behind; it stops with the swarm" },
	{ "ssh", 0, F_LIST, "NODE=[USER@]HOST", NULL, "How ssh reaches a node (default: at its address in the swarm)" },
	{ "timeout", 0, F_DURATION, NULL, "5m", "How long to wait for the services to run again" },
	{ "undo", 0, F_BOOL, NULL, NULL, "Return to Swarm, with the data that was written since" },
	{ "yes", 'y', F_BOOL, NULL, NULL, "Do not ask before changing anything" },
};
const struct command sub_swarm_adopt = {
	.name = "adopt",
	.usage = "ssh://[user@]manager[:port]",
	.summary = "Move a running Docker swarm to meshd, on the same machines",
	.more = "First prints a plan, without changing anything: what comes along, what cannot, and how long\n"
		"each service is away. Then it asks whether to set up meshd, which tries all specs, and after\n"
		"that whether to move.\n"
		"\n"
		"While the services run, each machine gets copies of its images and volumes. Then the services\n"
		"stop, the machines change clusters, and the services start with their networks, secrets,\n"
		"configs and data. Docker keeps its volumes and images. A published TCP port that has opened\n"
		"or closed by then is a failure.\n"
		"\n"
		"It logs in to all nodes by ssh, as `machine add` does. After an interruption the same command\n"
		"does what is left, and --undo returns to Swarm from any step.",
	.example = "  meshctl swarm adopt --dry-run ssh://root@10.0.0.1\n"
		   "  meshctl swarm adopt --ssh db1=admin@203.0.113.8 ssh://admin@203.0.113.7\n"
		   "  meshctl swarm adopt --undo ssh://root@10.0.0.1",
	FLAGS(flags),
	.run = run_adopt,
	.min = 1,
	.max = 1,
	.local = true,
};
