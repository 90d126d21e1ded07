/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the verbs of mesh-volume (program.h). An error ends the process. */
#pragma once

enum read_mode {
	READ_LIVE,  /* The files may change while they are read. */
	READ_STILL, /* A change is an error. */
};

enum receive_mode {
	RECEIVE_CACHED,
	RECEIVE_DURABLE, /* The receiver verifies what it has written, and waits for the disk. */
	RECEIVE_STANDBY, /* The receiver is durable, and leaves a list in place of the pool (pool.h). */
};

/* Each of these three confines the process (rights.h), which can call only one of them, once. */
void copy_send(const char *data, int work, enum read_mode mode);
void copy_receive(int work, int top, enum receive_mode mode);
void copy_snapshot(const char *data, int work, int top, enum read_mode mode);

/* seed and folder may be NULL. */
void copy_receive_move(const char *work, const char *seed);
void copy_receive_standby(const char *work, const char *spare, const char *current);
void archive_pack(const char *data, enum read_mode mode, const char *folder);
void archive_pack_settled(const char *work, const char *data, const char *folder);
void archive_unpack(const char *work, const char *folder);
void archive_fill(const char *path, const char *folder);
void archive_list(void);
