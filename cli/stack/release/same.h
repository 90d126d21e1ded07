/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: compares two specs of a service. Pure. */
#pragma once

#include <jansson.h>

/* Sets the numbers of tasks that a service's spec leaves out, as daemons do. */
void stack_fill_counts(json_t *spec);
/* Do two service specs ask for the same? Ignores empty values and defaults that daemons fill in. */
bool stack_same_spec(const json_t *a, const json_t *b);
/* Does the first endpoint spec publish a port that the second does not? */
bool stack_drops_port(const json_t *old, const json_t *endpoint);
/* May the new spec of a service free a name or a published port that the old one has? */
bool stack_gives_up(const json_t *old, const json_t *spec);
