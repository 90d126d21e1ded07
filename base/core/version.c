/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/version.h"

const char mesh_version[] = BUILD_VERSION;
const char mesh_commit[] = BUILD_COMMIT;
