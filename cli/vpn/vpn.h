/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the commands of "meshctl vpn" share. */
#pragma once

#include "cli/core/api.h"

#define VPN_PATH "/_mesh/vpn"

/*
 * Asks for the VPN until is_done holds, and then gives it to the caller. After MESH_E_TIMEOUT, out has the last answer,
 * if there was one.
 */
[[nodiscard]] int vpn_await(struct cli *c, bool (*is_done)(const json_t *vpn, const char *id), const char *id,
                            json_t **out, struct mesh_err *err);
/* Has the gateway said that it lets this peer in? */
bool vpn_admits(const json_t *vpn, const char *id);
/* Returns why the gateway does not run, or is not known to. The caller frees it. */
char *vpn_gateway_trouble(const json_t *vpn);

extern const struct command vpn_add_command;
