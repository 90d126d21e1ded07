/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   mounts an overlay whose lower directories are the layers of an image.
 * lower:  "DIR", or "DIR:7:4:1" for the directories 7, 4 and 1 in DIR, highest layer first.
 * Length: the kernel takes at most one page of mount options. So that 128 layers fit, their paths begin with "l", a
 *         symbolic link to DIR that is made in the working directory.
 */
#pragma once

/* rest: further options, each after a comma. 0, or -1 with errno. */
int overlay_mount(const char *lower, const char *target, const char *rest);
