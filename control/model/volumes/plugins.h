/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which volumes belong to plugins, and which nodes can mount them (docs/guides/volume-plugins.md). Pure. */
#pragma once

#include "control/model/volumes/volumes.h"

/* Is it another driver than "local"? NULL and "" are not. */
bool md_driver_is_plugin(const char *driver);
/* The name of the driver's plugin: "ebs" for "rexray/ebs:latest". Caller frees. */
char *md_driver_plugin(const char *driver);
/* The driver that the mount names, if that is a plugin; else NULL. */
const char *md_mount_plugin(const struct md_mount *m);
/* driver NULL: any volume plugin. */
bool md_node_has_plugin(const struct md_node *n, const char *driver);
/*
 * The driver that a service gets if its mount names none; NULL: "local". A local copy with data keeps the name if the service
 * is bound to it, or if it was there first. v and service may be NULL.
 */
const char *md_volume_plugin(const struct md_volume *v, const char *service);
/* Does the task's stack file call the volume external? */
bool md_task_external(const struct md_task *t, const char *name);
