/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the certificates of the door's state as files and lines of HAProxy's crt-list. Pure. */
#pragma once

#include "control/features/door/haproxy/want.h"

/* Fills certs and cert_problem, which must be empty. door_want_update describes refused. */
void door_certs_plan(struct door_want *w, const struct door_state *s, const struct map *refused);
/* Wipes the keys. */
void door_certs_fini(struct map *certs);
