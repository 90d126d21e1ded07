/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: answers clients of the API while no server runs. It allocates nothing. */
#pragma once

/* Accepts one client, and answers its request with 503 and the reason. Blocks for a second or two at most. */
void refuse_client(int listener, const char *why);
