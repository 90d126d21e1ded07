/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The features of meshd. Each is defined in feature.c of its folder. */
#include "control/manager/feature/feature.h"

/*
 * The door reads what policy has added to a service, and autoscale what the door and splits have. A node stops its parts
 * from the last to the first, so no image is fetched while it waits for the passes of volumes.
 */
#define FEATURES(X)                                                                                                    \
	X(policy)                                                                                                      \
	X(door)                                                                                                        \
	X(splits)                                                                                                      \
	X(volumes)                                                                                                     \
	X(autoscale)                                                                                                   \
	X(addresses)                                                                                                   \
	X(vpn)                                                                                                         \
	X(bandwidth)                                                                                                   \
	X(near)                                                                                                        \
	X(balance)                                                                                                     \
	X(stateful)                                                                                                    \
	X(ready)                                                                                                       \
	X(dns)                                                                                                         \
	X(timeout)                                                                                                     \
	X(runs)                                                                                                        \
	X(releases)                                                                                                    \
	X(follow)                                                                                                      \
	X(pools)                                                                                                       \
	X(reboots)                                                                                                     \
	X(backups)                                                                                                     \
	X(notices)                                                                                                     \
	X(images)                                                                                                      \
	X(bench)                                                                                                       \
	X(capture)                                                                                                     \
	X(usage)

#define DECLARE(name) extern const struct feature name##_feature;
#define ADDRESS(name) &name##_feature,
FEATURES(DECLARE)
const struct feature *const features[] = { FEATURES(ADDRESS) NULL };
