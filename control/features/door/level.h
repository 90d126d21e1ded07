/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which nodes know the newest features of the front door. */
#pragma once

/* From this level on, the store and nodes know auth.client, http2 and timeout*, and nodes check tasks' handshakes. */
#define DOOR_HANDSHAKES_LEVEL 16
/* From this level on, the store and nodes know mesh.http.internal. */
#define DOOR_INTERNAL_LEVEL 17
