/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The simulator of test_cluster.c for a manager without any feature. tests/tests.mk links all of the core, and no file of a feature. */
#include "control/manager/feature/feature.h"
#include "tests/sim/test_cluster.c"

const struct feature *const features[] = { NULL };
