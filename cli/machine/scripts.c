/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/scripts.h"

SCRIPT(script_check, "cli/machine/check.sh");
SCRIPT(script_install, "cli/machine/install.sh");
SCRIPT(script_remove, "cli/machine/remove.sh");
SCRIPT(script_pack, "cli/machine/pack.sh");
SCRIPT(script_describe, "cli/machine/describe.sh");
