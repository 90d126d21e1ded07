/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests that include cli/core/http.c and connect to no daemon. */
#include "cli/core/dial.h"

int dial(const char *host, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_UNSUPPORTED, "%s: there is no daemon in this test", host);
}

int dial_lost(const char *, bool, int rc, struct mesh_err *)
{
	return rc;
}
