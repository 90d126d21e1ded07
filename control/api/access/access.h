/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks whether a request's user may call its route. control/net has checked the user's certificate. */
#pragma once

#include "control/api/http/http.h"

/* Names the read-only user of a relayed request. It only takes rights away, so anybody may send it. */
#define API_READ_ONLY_HEADER "X-Mesh-Read-Only"
/* Limits a request to a stack, as the key of that stack would. It too only takes rights away. */
#define API_STACK_HEADER "X-Mesh-Stack"
/* Names the user of a relayed request, for events. It counts only on the unix socket, whose clients are root. */
#define API_USER_HEADER "X-Mesh-User"

enum { R_READ_ONLY = R_BODY << 1 }; /* open to read-only users: it changes nothing, and gives no secret and no file */

/* Sets r->read_only_user, r->user and r->stack. True: this client may not do that, and has been told. */
bool api_refuse_client(struct req *r);
