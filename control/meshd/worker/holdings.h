/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells the leader which of the images that services need this node has, and fetches those it is told to. */
#pragma once

#include "control/meshd/node/meshd.h"

/* Appends a struct wire_holdings, and records that the images are needed. */
void holdings_tell(struct meshd *m, const struct str_list *images, struct buf *out);
/* The call "spare" (control/model/wire.h). */
void holdings_add(struct meshd *m, const struct str_list *orders);
