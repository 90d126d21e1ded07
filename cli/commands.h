/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the commands of the first level. Each is in the file with its name. */
#pragma once

#include "cli/core/command.h"

extern const struct command cmd_address, cmd_ban, cmd_certificate, cmd_lab, cmd_service, cmd_node, cmd_swarm,
	cmd_network, cmd_secret, cmd_config, cmd_container, cmd_image, cmd_machine, cmd_policy, cmd_route, cmd_stack,
	cmd_system, cmd_user, cmd_volume, cmd_vpn;
extern const struct command cmd_backup, cmd_dns;
extern const struct command cmd_capture;
extern const struct command cmd_dial_stdio; /* of cmd_system */
extern const struct command cmd_completion, cmd_cp, cmd_dashboard, cmd_doctor, cmd_drops, cmd_events, cmd_exec,
	cmd_images, cmd_info, cmd_inspect, cmd_kill, cmd_load, cmd_logs, cmd_ps, cmd_pull, cmd_restart, cmd_rm, cmd_rmi,
	cmd_scale_hint, cmd_run, cmd_stats, cmd_stop, cmd_tag, cmd_top, cmd_trace, cmd_version, cmd_wait, cmd_why;

extern const struct command cmd_attach, cmd_build, cmd_builder, cmd_commit, cmd_context, cmd_create, cmd_login,
	cmd_logout, cmd_port_forward, cmd_push, cmd_save, cmd_start;
extern const struct command cmd_labels;                            /* a topic of the help, in cli/service/create.c */
extern const struct command cmd_container_prune, cmd_system_prune; /* of cmd_container and cmd_system */

/* Writes meshctl.1 and a page for each group of commands to dir. */
[[nodiscard]] int man_pages(const struct command *root, const char *dir, struct mesh_err *err);
int complete_words(struct cli *c, int argc, char **argv);
