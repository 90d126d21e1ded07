/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gives advice for a service of a stack as lines for its file, because the next deploy would undo a command. Pure. */
#pragma once

#include "control/findings/finding.h"
#include "control/manager/store/store.h"

/* Turns the commands that update or scale such a service into lines. One that no file can express, such as --force, stays. */
void why_advise_files(const struct store *s, struct finding *f);
