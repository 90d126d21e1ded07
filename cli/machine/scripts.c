/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/scripts.h"

const char script_check[] = {
#embed "firewall.sh" suffix(, )
#embed "check.sh" suffix(, 0)
};
const char script_install[] = {
#embed "firewall.sh" suffix(, )
#embed "install.sh" suffix(, 0)
};
const char script_remove[] = {
#embed "firewall.sh" suffix(, )
#embed "remove.sh" suffix(, 0)
};
const char script_pack[] = {
#embed "pack.sh" suffix(, 0)
};
const char script_describe[] = {
#embed "describe.sh" suffix(, 0)
};
