/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the volumes that would be lost with a machine's disk. Pure. */
#pragma once

#include <jansson.h>

#include "base/schema.h"

/*
 * volumes: the managers' answer to /_mesh/volumes; usage: the machine's to /system/df. Either may be NULL.
 * drains: the volumes of services are still going to move.
 */
void only_copies(const json_t *volumes, const json_t *usage, const char *node, bool drains, struct str_list *out);
