/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: how full the disks of this node are. disk.c assesses and is pure; disk_uv.c measures every two seconds, tells the
 *       leader, and the features.
 */
#pragma once

#include "control/doctor/findings.h"
#include "control/meshd/config/options.h"
#include "control/model/objects/node.h"
#include <sys/types.h>

/* A file system. */
struct disk_usage {
	uint64_t bytes, free;         /* as df counts: without what only root may use */
	uint64_t root_free;           /* with that */
	uint64_t inodes, inodes_free; /* 0 inodes: it has no fixed number */
};
struct disk_verdict {
	enum md_disk_state state;
	bool exhausted;  /* only root can still write, or nobody can */
	bool filling;    /* it has room, but little more than its reserve */
	bool by_inodes;  /* inodes, not bytes, are the reason for state */
	uint64_t room;   /* bytes that can be written until it is nearly full */
	uint64_t wanted; /* bytes that old images should give back; UINT64_MAX: inodes run out, so all of them */
};
/* was: the state before. A disk leaves a state only with some more room than it entered it with. */
struct disk_verdict disk_assess(const struct disk_usage *u, const struct min_free *min, enum md_disk_state was);
/* "120MB of 40GB are free in /var/lib/mesh". The caller frees it. */
char *disk_explain(const struct disk_usage *u, const struct disk_verdict *v, const char *path);
/* "1.5GB" */
const char *disk_size_format(uint64_t bytes, char out[16]);

/* ---- disk_uv.c ---- */

struct meshd;
/* Returns false if the path cannot be read. Any thread may call. */
bool disk_measure(const char *path, struct disk_usage *u, dev_t *device);
struct disk *disk_open(struct meshd *m);
void disk_close(struct disk *d);
/* Sets the fields about the disk. d may be NULL in this and the following functions. */
void disk_describe(const struct disk *d, struct md_node_description *out);
/* NULL: all disks have room. */
const struct md_disk *disk_trouble(const struct disk *d);
/* Bytes that images may take until the disk is nearly full. */
uint64_t disk_room_for_images(const struct disk *d);
/* The file system that is fullest, or else that of the state. */
struct disk_usage disk_usage_get(const struct disk *d);
void disk_prom(const struct disk *d, struct buf *out);
/* Measures at once, and adds a finding if the disk is nearly full, or not far from that. */
void disk_report(struct disk *d, struct findings *out);
