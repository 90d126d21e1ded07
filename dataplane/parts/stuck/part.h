/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: closes the sockets of tasks that nothing would ever answer: their peer's address has no owner any more, or a change
 *       of policy (dataplane/state/policy.h) forbids them.
 */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part stuck_part;
