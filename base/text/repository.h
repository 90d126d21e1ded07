/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: hides the credentials of a restic repository in texts that all users of a cluster may read. Pure.
 *       Nothing tells a token in a URL's path from a name, so a long one is shown only for buckets and folders.
 */
#pragma once

#include "base/core/schema.h"

/* Returns the address without its login, its query, a long path of a REST server, and rclone's parameters. The caller frees it. */
char *repository_shown(const char *address);

/* Adds the parts of an address that may be credentials. */
void repository_add_secrets(const char *address, struct str_list *secrets);
/* Adds the value of each line NAME=VALUE whose name is that of a credential. */
void repository_add_variables(const char *lines, struct str_list *secrets);
/*
 * Returns the text without the secrets, escaped or not. Of each URL it keeps the scheme, the host and the name of restic's
 * file. The caller frees it.
 */
char *repository_mask(const char *text, const struct str_list *secrets);
