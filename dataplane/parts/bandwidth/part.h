/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: gives each task the queues that the limits of its service ask for. The tasks of a pod use each other's
 *       interfaces, so they share the lowest limit among them.
 */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part bandwidth_part;
