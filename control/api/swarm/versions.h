/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: lets docker's client deploy a file after meshctl has made a version of its secret or config, "NAME.2". That client
 *       first sends the contents to NAME, and then names NAME in its services and their labels. In between, NAME stands for
 *       the version that has these contents.
 */
#pragma once

#include "control/manager/store/store.h"

#define LABEL_STANDS_FOR "mesh.stack.stands-for"

/* The version with these contents, best one that a service uses. NULL: there is none, or base itself will do. */
const struct md_secret *version_with(const struct store *s, enum store_kind k, const struct md_secret *base,
                                     const struct bytes *data);
/* Changes nothing unless the spec comes from the file of their stack. */
void versions_follow(const struct store *s, struct md_service_spec *spec);
