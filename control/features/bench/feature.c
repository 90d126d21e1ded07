/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of "meshctl network bench". */
#include "control/api/http/http.h"
#include "control/manager/feature/feature.h"

extern const struct route bench_routes[];
extern const struct node_hooks bench_node;

const struct feature bench_feature = {
	.routes = bench_routes,
	.node = &bench_node,
};
