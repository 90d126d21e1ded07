/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells the leader which of the images that services need this node has, and fetches those it is told to. */
#pragma once

#include "control/agent/agent.h"

/* Fills out->images, and records that the images are needed. */
void holdings_tell(struct agent *agent, const struct str_list *images, struct wire_holdings *out);
/* The call "spare" (control/model/wire/wire.h). */
void holdings_add(struct agent *agent, const struct str_list *orders);
