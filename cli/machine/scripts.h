/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the texts of the scripts check.sh, install.sh, remove.sh (run on other machines) and pack.sh, describe.sh (run here). */
#pragma once

extern const char script_check[], script_install[], script_remove[], script_pack[], script_describe[];
