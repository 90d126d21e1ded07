/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks whether a request's user may call its route. control/net has checked the user's certificate. */
#pragma once

#include "control/api/http/http.h"

/* Names the read-only user of a relayed request. It only takes rights away, so anybody may send it. */
#define API_READ_ONLY_HEADER "X-Mesh-Read-Only"

enum { R_READ_ONLY = R_BODY << 1 }; /* open to read-only users: it changes nothing, and gives no secret and no file */

/* Sets r->read_only_user. True: this client may not do that, and has been told. */
bool api_refuse_client(struct req *r);
