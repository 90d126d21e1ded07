/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    reads a part of a file, decompresses it, and gives the result to the caller and to a SHA-256 hash at the
 *          same time.
 * Threads: one reads and decompresses, one hashes, and the caller is the third. A process can have one feed.
 *          They start with the first feed_next, so the caller can confine itself before that.
 * Bounds:  holds at most FEED_SLOTS pieces of FEED_PIECE bytes. Reading waits for the slower of caller and hash.
 *          zstd keeps as much of its output as the data asks for (its window), but at most FEED_WINDOW_MB.
 */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#define FEED_SLOTS 16
#define FEED_PIECE (256 << 10)
#define FEED_WINDOW_MB 512
#define FEED_WHY 256
#define FEED_CALLS "flock wait4 " /* for confine.h, besides threads */

/*
 * Call it before feed_start if the file may still grow: its end is final only once no process has locked the file lock.
 */
void feed_grows(const char *lock);
/*
 * Starts to read size bytes of fd at offset; size -1: to the end of the file; offset -1: fd is a pipe. gzip and zstd are decompressed in this
 * process, xz and bzip2 by the programs of these names. Call it before chroot, which would hide those programs. 0, or an
 * errno with why.
 */
int feed_start(int fd, int64_t offset, int64_t size, char why[FEED_WHY]);
/*
 * Returns the size of the next piece, which is valid until the next call. 0: the end. -1: an error, which feed_end
 * returns.
 */
ssize_t feed_next(const char **piece);
/*
 * Call it at the end. hash gets the SHA-256 of all pieces, in hexadecimal digits. Returns 0, or an errno with why:
 * ENODATA if the file is cut off.
 */
int feed_end(char hash[65], char why[FEED_WHY]);
