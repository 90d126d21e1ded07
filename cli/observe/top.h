/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "meshctl top" without a container: the live traffic of the whole cluster. top_rows is pure. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/*
 * Compares two answers of /_mesh/stats and returns rows with rates per second: a row for each service and network
 * ("Kind": "service"), below it one for each of its tasks ("task"), those of top_name_rows, one for each caller and service that it sends
 * requests ("caller"), and one for each drop reason and node ("drop"). A counter that is smaller than before has restarted from 0.
 */
json_t *top_rows(const json_t *before, const json_t *after, bool services_only);
/* A row ("Kind": "name") for each name of the front door and service that has answered for it. */
json_t *top_name_rows(const json_t *before, const json_t *after);
/* Adds a row ("Kind": "autoscale") for each autoscaled service of /services?status=true, with what its tasks have to do. */
void top_add_scaled(json_t *rows, const json_t *services, const json_t *stats);
[[nodiscard]] int top_traffic(struct cli *c, struct mesh_err *err);

#define TOP_FLAG_COUNT 5
extern const struct flag top_flags[TOP_FLAG_COUNT];
