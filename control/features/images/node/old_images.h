/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: removes the build cache and images that nothing needs, by age and when the disk fills. Without a leader's answer
 *       it removes no image.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/image/images.h"
#include "control/rpc/leader.h"

struct old_images_env {
	uv_loop_t *loop;
	struct agent *agent;
	struct rpc_leader *leader;
	int64_t keep_ns; /* 0: none is removed */
	void (*on_removed)(void *arg, const struct images_gone *gone);
	void *arg;
};
struct old_images *old_images_new(const struct old_images_env *env);
void old_images_free(struct old_images *o);
/* Call it every few seconds. wanted: as in struct disk_verdict. */
void old_images_check(struct old_images *o, uint64_t wanted);
void old_images_prom(const struct old_images *o, struct buf *out);
