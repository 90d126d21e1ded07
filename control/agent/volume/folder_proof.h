/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   proves that the path of a folder still leads to its data. The proof is in the folder's description, and nothing is
 *         put into the folder (docs/internals/volumes.md#the-identity-of-a-folder).
 * Blocks: on the disk of the folder, but never on a file server. Any thread may call.
 */
#pragma once

#include <stdint.h>

#include "base/core/schema.h"

struct folder_proof {
	bool file;        /* The folder is a single file. */
	bool had_files;   /* It was seen with files. */
	bool written;     /* A task has written it (folder_watch.h). */
	bool watched;     /* No task can have written it unnoticed. A description of version 0.4.0 lacks this. */
	char *moved_from; /* Its directory had this path before. */
	/* The directory itself. The inode is 0 until the node has seen one. */
	uint64_t inode, file_system;
	int64_t born_at;
	/* One file that a task has written. A copy that keeps times has it too, and a checkout does not. */
	char *sample;
	int64_t sample_size, sample_modified_s;
	/* The file that was modified last when the node looked. A copy that is behind it is not the folder's data. */
	char *newest;
	int64_t newest_modified_s;
	struct str_list disks; /* Disks with files were mounted at these paths below the folder. */
};
extern const struct schema folder_proof_schema;

/* Does the path lead to the folder's own directory? */
bool folder_proof_is_at(const struct folder_proof *p, const char *path);
/* Is the folder's data at this path, in the same directory or in a copy that is no older? */
bool folder_proof_matches(const struct folder_proof *p, const char *path);
/* Has the folder had data that is not at its path now? */
bool folder_proof_missing(const struct folder_proof *p, const char *path);
/* Is the file system of a missing folder there? Then the folder was deleted or renamed. */
bool folder_proof_deleted(const struct folder_proof *p, const char *path);
/* Notes what is at the path of a folder that is not missing. since_ns is when the node first listed the folder. */
void folder_proof_update(struct folder_proof *p, const char *path, int64_t since_ns);
/* Forgets the directory and the sample, so that whatever is at the path counts. */
void folder_proof_reset(struct folder_proof *p);
