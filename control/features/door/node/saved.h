/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what a daemon leaves in the door's directory for the next one, which may have no leader. The state has private
 *         keys: the directory is below the run directory, and only root reads these files.
 * Errors: a file that is missing or damaged counts as none.
 */
#pragma once

#include "control/model/routes/state.h"

/* Does the supervisor have the ports 80 and 443? One of an earlier release has them for as long as it runs. */
enum door_ports { DOOR_PORTS_FIXED, DOOR_PORTS_OPEN, DOOR_PORTS_CLOSED };

/* A place says where the proxy is on the ingress network. */
struct door_place {
	node_id node; /* The data plane knows the proxy as a task with this id. */
	network_id network;
	char addr[IP_ADDR_TEXT_MAX];
	enum door_ports ports;
};
[[nodiscard]] int door_place_save(const char *dir, const struct door_place *p, struct mesh_err *err);
bool door_place_load(const char *dir, struct door_place *out);

/* Notes which program is to be HAProxy. Returns whether another one was noted. */
bool door_program_note(const char *dir, const char *program);

[[nodiscard]] int door_state_save(const char *dir, const struct door_state *s, const node_id *self,
                                  struct mesh_err *err);
/* Fills s, which must be empty, and leaves its version 0. Returns false if no state is saved. */
bool door_state_load(const char *dir, struct door_state *s, node_id *self);
/* Removes the saved state, so that the next daemon does not load one that is older than the proxy's. */
void door_state_forget(const char *dir);
