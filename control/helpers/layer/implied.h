/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lists the directories of a layer for which its archive has no entry (LAYER_IMPLIED in layer.h).
 * Errors: 0 or an errno.
 */
#pragma once

/* layer: its directory. Call it before chroot. */
int implied_open(const char *layer);
/* For put_rules.directory. */
void implied_note(const char *path, bool implied);
/* Writes the list. */
int implied_write(void);
