/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the links by which clients may come in. Thread: the data plane's. */
#pragma once

struct uplinks_part;

/* Has other software a tc program for the arriving packets of an uplink? Always false with the nft driver. */
bool uplinks_are_shared(const struct uplinks_part *self);
/* Has the eBPF driver lead its packets past those programs. They come back by the firewall part's tables and devices. */
void uplinks_share(const struct uplinks_part *self);
