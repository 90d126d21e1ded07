/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads a tar archive from standard input or a source of the caller's (tar_from), and writes one to standard
 *         output. Writes ustar, with PAX records for values that do not fit, and sparse files in GNU's format
 *         1.0; also reads GNU's long names and its older formats.
 * Bounds: an extended header has at most TAR_PAX_MAX bytes, a name less than PATH_MAX, a file at most
 *         TAR_EXTENTS_MAX extents. Data is passed on in pieces.
 * Errors: reading returns -1 with why. A failed write ends the process.
 */
#pragma once

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define TAR_PAX_MAX (1u << 20)
#define TAR_EXTENTS_MAX (1u << 20)
#define TAR_CAPS_MAX 64
#define TAR_XATTRS_MAX (128 << 10)
#define TAR_WHY 256

struct tar_extent { /* a part of a file whose bytes are in the archive */
	int64_t offset, size;
};
struct tar_entry {
	char name[PATH_MAX], link[PATH_MAX];
	/*
	 * '0' file, '1' hard link, '2' symbolic link, '3' character device, '4' block device, '5' directory, '6' FIFO.
	 */
	char type;
	uint32_t mode, uid, gid, major, minor;
	int64_t size, mtime; /* seconds */
	uint32_t mtime_nsec;
	/*
	 * The archive has stored bytes of data, which fill the extents in their order. The rest of a sparse file is
	 * holes; any other file is one extent. The extents are valid until the next entry is read. Writing uses these
	 * fields only for a sparse file.
	 */
	bool sparse;
	int64_t stored;
	const struct tar_extent *extents;
	size_t extents_len;
	uint8_t caps[TAR_CAPS_MAX]; /* the extended attribute security.capability */
	size_t caps_len;
	/* Only when reading: ACLs as text, for access and as a directory's default; NULL: none. Valid as the extents. */
	const char *acl[2];
	size_t xattrs_len;
	/* Other extended attributes. For each: name, NUL, length of the value (uint32_t), value. */
	uint8_t xattrs[TAR_XATTRS_MAX];
};

/* ---- writing ---- */
void tar_put(const struct tar_entry *e);
/* Adds a PAX record to the next entry. */
void tar_record(const char *key, const void *value, size_t n);
/* Writes a piece of an entry's data. After the last piece, call tar_pad with the number of all their bytes. */
void tar_data(const void *p, size_t n);
void tar_pad(int64_t size);
void tar_end(void);
void tar_flush(void);

/* ---- reading ---- */
/* 1: e is the next entry. 0: the end. -1: why. */
int tar_next(struct tar_entry *e, char why[TAR_WHY]);
/*
 * Returns the size of the next piece of the entry's data, at most max, which is valid until the next call. 0: the data
 * ends. -1: the archive is cut off.
 */
ssize_t tar_read(const char **piece, int64_t max);
/* Has tar_next met the zeros that end an archive? Without them it may have been cut off between two entries. */
bool tar_ended(void);
/* Has the input ended within a header or an entry? */
bool tar_is_cut(void);
/* Skips the rest of the entry's data without reading it. The source must go on with the next header. */
void tar_skip(void);
/*
 * Reads the rest of the input after the end of the archive, so that the program that writes it does not fail. False: the rest
 * has more than zeros.
 */
bool tar_drain(void);
/* Returns the size of the next piece of the input, which is valid until the next call. 0: the end. */
typedef ssize_t (*tar_source_fn)(const char **piece);
/* Gets all bytes of the input except those that tar_read returns, in their order. */
typedef void (*tar_frame_fn)(const void *p, size_t n);
/* Sets where archives are read from. frame may be NULL. */
void tar_from(tar_source_fn source, tar_frame_fn frame);
