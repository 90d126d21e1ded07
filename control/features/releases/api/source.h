/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the files of a release as the API shows them (cli/stack/source.h has their record). Pure. */
#pragma once

#include "control/manager/store/store.h"

/* Returns the record without the contents of secrets, which meshctl 0.5.0 sends with it. The caller frees it. */
char *source_shown(const struct store *s, const char *source);
