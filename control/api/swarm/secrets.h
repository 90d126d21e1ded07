/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: changes of secrets and configs that a release makes too. k is STORE_SECRET or STORE_CONFIG. */
#pragma once

#include "control/api/common/handler.h"
#include "control/manager/admission/admission.h"

/* Adds one to the transaction. NULL: err says why not. */
void *api_secret_add(struct api *api, const struct admission *a, enum store_kind k, const json_t *spec,
                     struct mesh_err *err);
/* Gives the one with the spec's name the spec's labels, unless it has them. */
int api_secret_relabel(const struct admission *a, enum store_kind k, const json_t *spec, struct mesh_err *err);
[[nodiscard]] int api_secret_check_removal(const struct store *s, enum store_kind k, const void *o,
                                           struct mesh_err *err);
