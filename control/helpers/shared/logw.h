/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: writes a log, and rotates its files. It blocks on them, and allocates nothing. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* How the log is written. control/agent/logs/log_file.h describes the formats. */
struct logw_conf {
	long max; /* bytes of a file; 0: never rotated */
	int files;
	const char *json;        /* the file for JSON records; NULL: text records in LOGW_PATH */
	const char *attrs;       /* a JSON object for each of them, shorter than LOGW_ATTRS; NULL: none */
	unsigned long long next; /* the number of the next record; 0: they have none */
	bool no_task;            /* the working directory is not touched */
};

#define LOGW_LINE 16384
#define LOGW_ATTRS 32768
#define LOGW_PATH "log"
#define LOGW_CUT "log.cut" /* exists once lines have been dropped */
/* The records that could not be written. A line on stderr says so as soon as the file takes one. */
struct logw_loss {
	unsigned long long records; /* 0: none */
	unsigned long long number;  /* That line takes this number of the first of them. */
	int64_t ns;                 /* It takes the time of the last. */
	int error;                  /* This is errno. */
	bool torn;                  /* The file ends within a record. */
};
struct logw {
	int fd;
	long size;
	struct logw_conf c;
	int (*rotate)(void); /* is called in place of logw_rotate; logw_open sets NULL */
	struct {
		char buf[LOGW_LINE];
		size_t len;
		bool continued; /* the stream's last record is a piece of a long line */
	} part[2];
	struct logw_loss loss;
	size_t out_len;
	unsigned long long out_number; /* of the first record in out */
	int64_t out_ns;                /* of the last */
	char out[10 * LOGW_LINE +
	         LOGW_ATTRS]; /* the longest record fits behind LOGW_LINE bytes; the rest is never touched */
};
/* The working directory is the task's. c's strings must stay. */
void logw_open(struct logw *w, const struct logw_conf *c);
/* Renames the files, and returns the descriptor of the new one, or -1. The caller closes it. */
int logw_rotate(const struct logw *w);
/* stream 0 stdout, 1 stderr. Buffers; logw_flush writes. */
void logw_put(struct logw *w, int stream, const char *p, size_t n, int64_t now_ns);
/* What the file does not take is lost. Call it again while loss.records is not 0. */
void logw_flush(struct logw *w);
/* Also writes unfinished lines. */
void logw_end(struct logw *w, int64_t now_ns);
