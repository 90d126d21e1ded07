/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the word by which messages and commands name a volume. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/volumes/volumes.h"

/* Returns the path of a folder, or else the name. */
static inline const char *store_volume_word(const struct store *s, const char *name)
{
	const struct md_volume *v = store_by_name(s, STORE_VOLUME, name);
	return v ? md_volume_title(v) : name;
}
