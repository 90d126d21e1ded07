/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: asks which work a link's card takes over, or takes it back. It blocks for a few calls of the kernel. */
#pragma once

/* Is the feature that "ethtool -k" shows under this name on? False also for a link that is gone. */
bool link_has_offload(unsigned ifindex, const char *feature);
/* Is it off only because nobody has asked for it? False if "ethtool -k" shows "fixed" or "requested on". */
bool link_can_start_offload(unsigned ifindex, const char *feature);
/* Turns it off if it is on. 0 or -errno. */
int link_stop_offload(unsigned ifindex, const char *feature);
