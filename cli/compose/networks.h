/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the part of translate for networks: driver bridge, network_mode, container_name and links. Afterwards each
 *       service names its networks. Private to this folder.
 */
#pragma once

#include "cli/compose/schema.h"

[[nodiscard]] int translate_networks(struct plan *p, struct mesh_err *err);
