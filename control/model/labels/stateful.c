/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/stateful.h"

#include "base/core/mem.h"

bool md_is_stateful(const struct str_map *labels)
{
	return streq(smap_get(labels, MD_LABEL_STATEFUL), "true");
}
