/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: loads the AppArmor profile of containers where the kernel has AppArmor, as docker's engine does when it starts.
 */
#pragma once

#include "control/agent/core/agent_state.h"

/* Loads the profile of containers if it is missing. false: this machine has no AppArmor, or the profile cannot be loaded. Blocks. */
bool apparmor_load(const char *run_dir);
