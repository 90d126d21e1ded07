/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the program mesh-volume, which reads and writes the files of volumes (docs/internals/volumes.md).
 *       It is run as one of:
 *
 *   send DATA WORK live|still      one pass of a copy: talks to "receive" on standard input and output (message.h)
 *   receive WORK [SEED]            makes WORK/_data equal to the sender's DATA, verified and on disk. A new one begins
 *                                  as a copy of the directory SEED.
 *   standby WORK SPARE CURRENT     the same for SPARE/_data, which first catches up with the directory CURRENT. The
 *                                  caller may exchange the two after a whole pass. WORK and SPARE have one parent.
 *   snapshot DATA WORK live|still [SECONDS]
 *                                  send and receive on one machine, without verifying or waiting for the disk. It leaves
 *                                  out files that have not changed for SECONDS (settled.h).
 *   pack-settled WORK DATA [FOLDER]
 *                                  writes a tar archive of such a snapshot and of the files that it has left in DATA
 *   pack DATA live|still [FOLDER]  writes a tar archive to standard output, with all names below FOLDER
 *   unpack WORK [FOLDER]           unpacks a tar archive from standard input, or that folder of it, into WORK/_data,
 *                                  and waits for the disk. If all entries are in top folders, it prints these, each with NUL.
 *   fill DIRECTORY [FOLDER]        the same into an empty directory, which gets the files when all are there
 *   list                           only checks the archive, and prints the same
 *   thaw SECONDS FROZEN [FILE TEXT LISTED]...
 *                                  writes each TEXT to its FILE when its input ends or the time is over, unless a byte
 *                                  arrives first, or the fence's files FROZEN and LISTED exist. It outlives its parent.
 *
 * Live:  the files may change meanwhile, and the next pass catches up. With "still" a change is an error.
 * Says:  lines on standard error: "progress DONE TOTAL SENT" in bytes of files, "digest HEX" (settled.h), and
 *        "error TEXT" before it fails.
 */
#pragma once

#define VOLUME_PROGRAM "mesh-volume"
#define VOLUME_TREE "_data"
#define VOLUME_SENDER "sender" /* The sender of a snapshot works in this folder of WORK. */
#define VOLUME_PASS "pass"     /* This file in WORK has what an end remembers of the last pass. */
#define VOLUME_POOL "pool"     /* This folder in the receiver's WORK (pool.h) must go before the copy is used. */

enum volume_exit {
	VOLUME_EXIT_FAILED = 1,
	VOLUME_EXIT_CHANGED, /* A file changed during "still". */
	VOLUME_EXIT_FULL,    /* The disk has too little room. */
	VOLUME_EXIT_INVALID, /* The archive is damaged. */
	VOLUME_EXIT_CUT,     /* The other end has gone. */
	VOLUME_EXIT_LATE,    /* The time of "thaw" ran out. */
};

int volume_main(int argc, char **argv);
