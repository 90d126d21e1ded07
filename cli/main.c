/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/core/version.h"
#include "cli/core/terminal.h"
#include "cli/context/store.h"
#include "cli/core/api.h"
#include "cli/core/command.h"
#include "cli/core/screen.h"
#include "cli/core/table.h"
#include "cli/commands.h"
#include "cli/machine/created/record.h"

/* In the order of the help. */
/* clang-format off */
static const struct command *const roots[] = {
	&cmd_lab,
	&cmd_swarm,
	&cmd_node,
	&cmd_stack,
	&cmd_service,
	&cmd_logs,
	&cmd_exec,
	&cmd_why,
	&cmd_doctor,
	&cmd_dashboard,
	&cmd_config,
	&cmd_network,
	&cmd_secret,
	&cmd_volume,
	&cmd_backup,
	&cmd_address,
	&cmd_ban,
	&cmd_certificate,
	&cmd_dns,
	&cmd_policy,
	&cmd_port_forward,
	&cmd_route,
	&cmd_vpn,
	&cmd_capture,
	&cmd_drops,
	&cmd_events,
	&cmd_info,
	&cmd_inspect,
	&cmd_stats,
	&cmd_top,
	&cmd_trace,
	&cmd_context,
	&cmd_machine,
	&cmd_system,
	&cmd_user,
	&cmd_build,
	&cmd_builder,
	&cmd_commit,
	&cmd_image,
	&cmd_images,
	&cmd_load,
	&cmd_login,
	&cmd_logout,
	&cmd_pull,
	&cmd_push,
	&cmd_rmi,
	&cmd_save,
	&cmd_tag,
	&cmd_attach,
	&cmd_container,
	&cmd_cp,
	&cmd_create,
	&cmd_kill,
	&cmd_ps,
	&cmd_restart,
	&cmd_rm,
	&cmd_run,
	&cmd_start,
	&cmd_stop,
	&cmd_wait,
	&cmd_completion,
	&cmd_labels,
	&cmd_version,
	&cmd_scale_hint,
	NULL,
};
/* clang-format on */
static const struct command_group groups[] = {
	{ &cmd_lab, "First steps" },
	{ &cmd_config, "What services use" },
	{ &cmd_address, "Traffic and its rules" },
	{ &cmd_capture, "Watching the cluster" },
	{ &cmd_context, "Machines and access" },
	{ &cmd_build, "Images" },
	{ &cmd_attach, "Single containers" },
	{ &cmd_completion, "This program" },
	{ 0 },
};

static const struct command cmd_root = {
	.name = "meshctl",
	.summary = "Run containers on several machines as on one",
	.more = "Talks to meshd, or to any Docker Engine in Swarm mode, at -H, $MESH_HOST, $DOCKER_HOST,\n"
		"the current context, or unix:///run/mesh/mesh.sock.",
	.subs = roots,
	.groups = groups,
	.example = "  meshctl swarm init\n"
		   "  meshctl service create --name web --replicas 3 --publish 8080:80 nginx\n"
		   "  meshctl service ps web\n"
		   "  meshctl lab up          # try it: a three-node cluster on this machine",
};

static int print_version(void)
{
	printf("meshctl version %s\n", mesh_version);
	return 0;
}

/* A command that needs no daemon also runs with a context that cannot be read: "context use" mends that. */
static int choose_daemon(struct cli *c, struct mesh_err *err)
{
	/* Who comes through ssh means this machine, whichever context its user has chosen. */
	if (c->cmd == &cmd_dial_stdio && !c->host && !c->context)
		c->context = CONTEXT_DEFAULT;
	int rc = context_apply(c, err);

	if (!rc)
		record_lend_key(c->host);
	if (rc == MESH_E_USAGE || !c->cmd->local)
		return rc;
	*err = (struct mesh_err){ 0 };
	return 0;
}

static int run(struct cli *c, int argc, char **argv, struct mesh_err *err)
{
	bool help;
	int rc = args_parse(c, argc, argv, &help, err);

	if (rc < 0)
		return rc;
	if (help || c->cmd->subs) {
		help_print(c->cmd, c->path);
		return 0;
	}
	/* Arguments are sent as JSON, which must be UTF-8. Local commands take any bytes. */
	for (int i = 1; i < argc && !c->cmd->local; i++)
		if (!json_text_ok(argv[i]))
			return mesh_fail(err, MESH_E_INVALID, "argument %d is not UTF-8", i);
	if (!flag_known(c, "no-trunc") || !flag_bool(c, "no-trunc"))
		table_fit_to(screen_columns());
	rc = choose_daemon(c, err);
	return rc < 0 ? rc : c->cmd->run(c, err);
}

int main(int argc, char **argv)
{
	struct mesh_err err = { 0 };
	struct cli c = { .root = &cmd_root };
	int rc;

	signal(SIGPIPE, SIG_DFL);
	signal(SIGCHLD, SIG_DFL); /* While it is ignored, the kernel drops the exit status of each child. */
	terminal_guard();
	if (argc == 2 && (!strcmp(argv[1], "--version") || !strcmp(argv[1], "-v")))
		return print_version();
	if (argc >= 2 && !strcmp(argv[1], "__complete"))
		rc = complete_words(&c, argc - 2, argv + 2);
	else if (argc == 3 && !strcmp(argv[1], "__man"))
		rc = man_pages(&cmd_root, argv[2], &err);
	else
		rc = run(&c, argc, argv, &err);
	fflush(stdout);
	if (rc < 0) {
		fprintf(stderr, "%s\n", mesh_err_text(&err, rc));
		rc = rc == MESH_E_USAGE ? 125 : 1;
	}
	args_clear(&c);
	http_free(c.http);
	free(c.host);
	return rc;
}
