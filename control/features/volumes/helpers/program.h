/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the program mesh-volume, which reads and writes the files of volumes (docs/internals/volumes.md).
 *       It is run as one of:
 *
 *   send DATA WORK live|still      one pass of a copy: talks to "receive" on standard input and output (message.h)
 *   receive WORK                   makes WORK/_data equal to the sender's DATA, verified and on disk
 *   snapshot DATA WORK live|still  both of them on one machine, without verifying or waiting for the disk
 *   pack DATA live|still           writes a tar archive to standard output
 *   unpack WORK                    unpacks a tar archive from standard input into WORK/_data, and waits for the disk
 *   thaw SECONDS [FILE TEXT]...    writes each TEXT to its FILE when its input ends or the time is over, unless a byte
 *                                  arrives first. It outlives its parent.
 *
 * Live:  the files may change meanwhile, and the next pass catches up. With "still" a change is an error.
 * Says:  lines on standard error: "progress DONE TOTAL SENT" in bytes of files, and "error TEXT" before it fails.
 */
#pragma once

#define VOLUME_PROGRAM "mesh-volume"
#define VOLUME_TREE "_data"
#define VOLUME_PASS "pass" /* in WORK: what an end remembers of the last pass */
#define VOLUME_POOL "pool" /* in the receiver's WORK: second names of files, to be deleted before the copy is used */

enum volume_exit {
	VOLUME_EXIT_FAILED = 1,
	VOLUME_EXIT_CHANGED, /* a file changed during "still" */
	VOLUME_EXIT_FULL,    /* the disk has too little room */
	VOLUME_EXIT_INVALID, /* the archive is damaged */
	VOLUME_EXIT_CUT,     /* the other end has gone */
	VOLUME_EXIT_LATE,    /* thaw: the time was over */
};

int volume_main(int argc, char **argv);
