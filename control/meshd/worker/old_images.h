/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: removes images that nothing needs, by age and when the disk fills. Without a leader's answer it removes none. */
#pragma once

#include "control/meshd/node/meshd.h"

struct old_images *old_images_new(struct meshd *m);
void old_images_free(struct old_images *o);
/* Call it every few seconds. wanted: as in struct disk_verdict. */
void old_images_look(struct old_images *o, uint64_t wanted);
void old_images_prom(const struct old_images *o, struct buf *out);
