/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the figures of usage. */
#include "control/api/http/http.h"
#include "control/manager/feature/feature.h"

extern const struct route usage_routes[];
extern const struct node_hooks usage_agent;

const struct feature usage_feature = {
	.routes = usage_routes,
	.agent = &usage_agent,
};
