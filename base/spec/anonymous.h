/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what meshctl and the daemon both know of the anonymous volumes of services. */
#pragma once

/*
 * A backup gives such a volume this label, with the value SERVICE.SLOT:TARGET. No spec names the volume, so managers that
 * have forgotten it learn from the label whose it is.
 */
#define ANONYMOUS_WRITTEN_BY "mesh.written-by"
