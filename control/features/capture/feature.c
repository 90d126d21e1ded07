/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of "meshctl capture". */
#include "control/api/http/http.h"
#include "control/manager/feature/feature.h"

extern const struct route capture_routes[];
extern const struct node_hooks capture_agent;

const struct feature capture_feature = {
	.routes = capture_routes,
	.agent = &capture_agent,
};
