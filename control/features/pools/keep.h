/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what would be lost with a machine. Each function returns a reason that the caller frees, or NULL. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/wire.h"

/* Nothing overrules this one. */
char *keep_for_role(const struct md_node *n);
/* By the managers' records. It includes the role. */
char *keep_for_data(const struct store *s, const struct md_node *n);
/* By what the node has just found on its disk. */
char *keep_for_disk(const struct store *s, const struct md_node *n, const struct wire_volumes *disk);
/* Why a successor on another node cannot take over without an interruption, or without leaving files behind. */
char *keep_for_task(const struct md_service *svc, const struct md_task *t);
