/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   checks what a machine driver answers, and the words that both sides use. Pure.
 * Owner:  results are new references.
 * Errors: MESH_E_PROTOCOL.
 */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"
#include "base/core/err.h"

#define DRIVER_TOKEN_LEN 32
#define DRIVER_NAME_MAX 63
#define DRIVER_EXIT_REFUSED 3

/* Names of machines and drivers are DNS labels in lower case. */
bool driver_name_valid(const char *name);
bool driver_tag_valid(const char *tag);
bool driver_token_valid(const char *token);

[[nodiscard]] int answer_parse_machine(const struct buf *text, const char *tag, json_t **out, struct mesh_err *err);
/* Drops the machines that do not have the tag. */
[[nodiscard]] int answer_parse_list(const struct buf *text, const char *tag, bool describe, json_t **out,
                                    struct mesh_err *err);
