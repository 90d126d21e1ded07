/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the form of a task's link (dp_attach) that leads to an address instead of a name. Its alias may be a wildcard. */
#pragma once

#define DNS_LINK_ADDRESS "=" /* The address follows. No name begins so. */
