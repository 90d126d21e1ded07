/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shows how far a service is from its spec, and waits until it has converged (docker's texts and bars). */
#pragma once

#include "cli/core/command.h"

/*
 * Returns 0 when the service has converged, or an error when its update was paused. After Ctrl-C the update goes on in
 * the background.
 */
int progress_service(struct cli *c, const char *name, bool quiet, struct mesh_err *err) MESH_MUST_CHECK;
/* The same after a new spec was sent: an update that is rolled back is an error, too. */
int progress_update(struct cli *c, const char *name, bool quiet, struct mesh_err *err) MESH_MUST_CHECK;
