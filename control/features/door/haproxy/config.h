/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: HAProxy's configuration, for its versions 2.6 to 3.0. Names, paths and addresses are not in it. Pure. */
#pragma once

#include "control/features/door/haproxy/want.h"

#define DOOR_RETRIES 3

#define DOOR_POOL_WORDS " pool-max-conn -1 pool-purge-delay 1s"
/* An idle connection lasts three delays. Servers of HTTP/1.1 close theirs without notice, some after a second. */
#define DOOR_HTTP1_POOL_WORDS " pool-max-conn -1 pool-purge-delay 250ms"
#define DOOR_H2_WORDS " proto h2 ws h1"

/* Appends all but the backends of services. A change of this part needs a new process. */
void door_config_head(const struct door_want *w, unsigned cpus, struct buf *out);
void door_config_backends(const struct door_want *w, struct buf *out);
/* Appends what follows a server's name, in the file and in the runtime command. */
void door_config_server(const struct door_backend *b, const struct door_server *s, struct buf *out);
