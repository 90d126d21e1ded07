/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the option of a network that says in which order its addresses are given. */
#pragma once

#include "base/core/mem.h"
#include "control/model/objects/network.h"

#define MD_IPAM_SERIAL "com.docker.network.ipam.serial"

/* True: the next free address after the last one given. False: the lowest free one. usual: without the option. */
static inline bool md_ipam_serial(const struct md_network_spec *spec, bool usual)
{
	const char *value = spec->ipam ? smap_get(&spec->ipam->driver.options, MD_IPAM_SERIAL) : NULL;
	return value ? streq(value, "true") : usual;
}
