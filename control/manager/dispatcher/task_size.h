/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how many bytes a task takes in the message that assigns it. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/task_spec.h"

/* A task goes to its node in one frame, with its secrets and configs. The rest of the frame is for the message around it. */
constexpr size_t TASK_MESSAGE_BYTES_MAX = (16 << 20) - (4 << 10);

/* Returns the bytes of the spec's secrets and configs. One that has two targets is sent twice. */
size_t task_files_bytes(const struct store *s, const struct md_task_spec *spec);
