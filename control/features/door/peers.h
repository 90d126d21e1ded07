/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the leader's part in routes that are open to peers of the VPN (docs/internals/vpn.md). Pure. */
#pragma once

#include "base/spec/routes/route.h"
#include "control/manager/admission/admission.h"

/* Adds the addresses of the peers that the route admits. */
void peers_of_route(const struct store *s, const struct md_service *svc, const struct md_http *r, struct str_list *out);
/* Adds a sentence for each reason why the routes admit fewer peers than their sources name. */
void peers_list_problems(const struct store *s, const struct md_service_spec *spec, struct str_list *out);
/* Those sentences become warnings. */
[[nodiscard]] int peers_admit(const struct admission *a, const struct md_service_spec *spec, struct mesh_err *err);
