/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the VPN and its peers as JSON (docs/reference/api.md). */
#pragma once

#include "control/features/vpn/vpn.h"
#include "control/model/json.h"
#include "dataplane/state/gateway.h"

/* seen: the answer of the gateway's node, or NULL with the reason in unseen. */
void vpn_show(struct jw *w, const struct store *s, const struct dp_gateway_status *seen, const char *unseen,
              int64_t now);
