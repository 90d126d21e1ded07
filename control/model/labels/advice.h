/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how to give a service a label so that it stays. The next deploy of a stack would undo a command. Pure. */
#pragma once

#include "control/model/objects/common.h"

/* The key of a service, network or secret in the file of the stack, as a part of its name. NULL: it is not the stack's. */
const char *md_key_in_stack(const char *stack, const char *name);
/* A command, or words about the stack's file. svc may be NULL. The caller frees it. */
char *md_label_advice(const struct md_service *svc, const char *name, const char *key, const char *value);
