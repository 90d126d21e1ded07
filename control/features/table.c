/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The features of meshd. Each is defined in feature.c of its folder. */
#include "control/manager/feature/feature.h"

extern const struct feature policy_feature, door_feature, splits_feature, volumes_feature, autoscale_feature,
	addresses_feature, bandwidth_feature, near_feature, releases_feature, pools_feature;

/* The door reads what policy has added to a service, and autoscale what the door and splits have. */
const struct feature *const features[] = {
	&policy_feature,
	&door_feature,
	&splits_feature,
	&volumes_feature,
	&autoscale_feature,
	&addresses_feature,
	&bandwidth_feature,
	&near_feature,
	&releases_feature,
	&pools_feature,
	NULL,
};
