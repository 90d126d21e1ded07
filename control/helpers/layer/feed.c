/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/feed.h"

#include <errno.h>
#include <fcntl.h>
#include <nettle/sha2.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>

#include "base/os/io.h"
#include "control/helpers/layer/compression.h"
#include "control/helpers/shared/jail.h"

/* A reader returns this very string if its input ends too early. */
static const char cut_off[] = "unexpected EOF";

enum reader { TO_CALLER, TO_HASH, READERS };

static struct {
	pthread_mutex_t lock;
	pthread_cond_t moved;
	char piece[FEED_SLOTS][FEED_PIECE];
	size_t len[FEED_SLOTS];
	uint64_t made, done[READERS]; /* pieces produced; pieces that each reader has finished */
	bool ended, held;             /* held: the caller is using a piece */
	char why[FEED_WHY];           /* the error; "": none */
	int code;                     /* This is the errno that goes with why. */
} ring = { .lock = PTHREAD_MUTEX_INITIALIZER, .moved = PTHREAD_COND_INITIALIZER };

static struct {
	int fd, lock; /* lock: 0: the file does not grow */
	int64_t left; /* -1: to the end of the file */
	char head[COMPRESSION_HEAD];
	size_t head_at, head_len; /* the part of head that was read from a pipe, and is not taken yet */
	enum compression compression;
	pid_t tool;
	bool reading; /* the threads run */
	pthread_t reads, hashes;
	struct sha256_ctx sha;
} from;

/* ---- the ring --------------------------------------------------------------------------------- */

static uint64_t slowest(void)
{
	return ring.done[TO_CALLER] < ring.done[TO_HASH] ? ring.done[TO_CALLER] : ring.done[TO_HASH];
}

/* Returns the buffer for the next piece. Waits while every buffer has a piece that a reader has not finished. */
static char *slot_free(void)
{
	pthread_mutex_lock(&ring.lock);
	while (ring.made - slowest() == FEED_SLOTS)
		pthread_cond_wait(&ring.moved, &ring.lock);
	pthread_mutex_unlock(&ring.lock);
	return ring.piece[ring.made % FEED_SLOTS];
}

static void slot_full(size_t n)
{
	pthread_mutex_lock(&ring.lock);
	ring.len[ring.made % FEED_SLOTS] = n;
	ring.made++;
	pthread_cond_broadcast(&ring.moved);
	pthread_mutex_unlock(&ring.lock);
}

static void end(const char *why)
{
	pthread_mutex_lock(&ring.lock);
	if (why) {
		snprintf(ring.why, sizeof(ring.why), "%s", why);
		ring.code = why == cut_off ? ENODATA : EINVAL;
	}
	ring.ended = true;
	pthread_cond_broadcast(&ring.moved);
	pthread_mutex_unlock(&ring.lock);
}

/* Waits for the reader's next piece and returns its size. 0: the end. */
static size_t slot_wait(enum reader r, const char **piece)
{
	pthread_mutex_lock(&ring.lock);
	while (ring.done[r] == ring.made && !ring.ended)
		pthread_cond_wait(&ring.moved, &ring.lock);
	bool any = ring.done[r] < ring.made;
	size_t at = ring.done[r] % FEED_SLOTS;
	pthread_mutex_unlock(&ring.lock);
	*piece = ring.piece[at];
	return any ? ring.len[at] : 0;
}

static void slot_done(enum reader r)
{
	pthread_mutex_lock(&ring.lock);
	ring.done[r]++;
	pthread_cond_broadcast(&ring.moved);
	pthread_mutex_unlock(&ring.lock);
}

/* ---- reading and decompressing ---------------------------------------------------------------- */

void feed_grows(const char *lock)
{
	int fd = open(lock, O_RDONLY | O_CLOEXEC);
	from.lock = fd < 0 ? 0 : fd; /* it is missing: the writer has ended */
}

/* Waits a little for more data. False: the writer has ended. Then what it wrote last can still be read. */
static bool may_grow(void)
{
	if (from.lock <= 0)
		return false;
	if (flock(from.lock, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK)
		(void)usleep(5000);
	else
		from.lock = 0;
	return true;
}

static ssize_t take(void *to, size_t n)
{
	ssize_t got;
	if (from.left >= 0 && (int64_t)n > from.left)
		n = (size_t)from.left;
	if (!n)
		return 0;
	if (from.head_at < from.head_len) {
		n = n < from.head_len - from.head_at ? n : from.head_len - from.head_at;
		memcpy(to, from.head + from.head_at, n);
		from.head_at += n;
		return (ssize_t)n;
	}
	do
		got = read(from.fd, to, n);
	while ((got < 0 && errno == EINTR) || (!got && may_grow()));
	if (got > 0 && from.left >= 0)
		from.left -= got;
	return got;
}

static const char *copy(void)
{
	for (;;) {
		char *to = slot_free();
		size_t n = 0;
		for (ssize_t got; n < FEED_PIECE; n += (size_t)got) {
			got = take(to + n, FEED_PIECE - n);
			if (got < 0)
				return strerror(errno);
			if (!got)
				break;
		}
		if (n)
			slot_full(n);
		if (n < FEED_PIECE)
			return from.left > 0 ? cut_off : NULL;
	}
}

/* A file may have several gzip members, which are one stream. Zeros after the last one are padding. */
static const char *gunzip(void)
{
	static unsigned char in[64 << 10];
	z_stream z = { 0 };
	bool inside = false;
	if (inflateInit2(&z, 15 + 16) != Z_OK)
		return "out of memory";
	for (;;) {
		z.next_out = (unsigned char *)slot_free();
		z.avail_out = FEED_PIECE;
		while (z.avail_out) {
			if (!z.avail_in) {
				ssize_t n = take(in, sizeof(in));
				if (n < 0)
					return strerror(errno);
				if (!n)
					break;
				z.next_in = in;
				z.avail_in = (unsigned)n;
			}
			if (!inside && !*z.next_in) {
				z.next_in++;
				z.avail_in--;
				continue;
			}
			inside = true;
			int rc = inflate(&z, Z_NO_FLUSH);
			if (rc == Z_STREAM_END) {
				inside = false;
				(void)inflateReset(&z);
			} else if (rc != Z_OK) {
				return z.msg ? z.msg : "invalid compressed data";
			}
		}
		if (z.avail_out < FEED_PIECE)
			slot_full(FEED_PIECE - z.avail_out);
		if (z.avail_out) {
			(void)inflateEnd(&z);
			return inside ? cut_off : NULL;
		}
	}
}

#define TEXT(x) #x
#define TEXT_OF(x) TEXT(x)

/*
 * A file may have several frames, which are one stream; libzstd passes over skippable ones. A frame may name a window
 * of any size, because only the part that its data fills takes memory.
 */
static const char *unzstd_with(ZSTD_DStream *z)
{
	static char buf[128 << 10];
	const size_t limit = (size_t)(FEED_WINDOW_MB + 1) << 20; /* the decoder has buffers besides the window */
	ZSTD_inBuffer in = { buf, 0, 0 };
	ZSTD_outBuffer out = { slot_free(), FEED_PIECE, 0 };
	size_t inside = 0; /* not 0: a frame is incomplete */
	uint64_t of_frame = 0;
	for (bool flushed = true;;) {
		if (in.pos == in.size && flushed) {
			ssize_t n = take(buf, sizeof(buf));
			if (n < 0)
				return strerror(errno);
			if (!n)
				break;
			in = (ZSTD_inBuffer){ buf, (size_t)n, 0 };
		}
		size_t before = out.pos;
		inside = ZSTD_decompressStream(z, &out, &in);
		if (ZSTD_isError(inside))
			return ZSTD_getErrorName(inside);
		of_frame = inside ? of_frame + out.pos - before : 0;
		if (of_frame > limit && ZSTD_sizeof_DStream(z) > limit)
			return "its zstd window is larger than " TEXT_OF(
				FEED_WINDOW_MB) " MB: compress it with a smaller one";
		flushed = !inside || out.pos < out.size;
		if (out.pos == out.size) {
			slot_full(out.pos);
			out = (ZSTD_outBuffer){ slot_free(), FEED_PIECE, 0 };
		}
	}
	if (out.pos)
		slot_full(out.pos);
	return inside ? cut_off : NULL;
}

static const char *unzstd(void)
{
	ZSTD_DStream *z = ZSTD_createDStream();
	if (!z)
		return "out of memory";
	/* If this fails, the library's smaller limit holds. */
	(void)ZSTD_DCtx_setParameter(z, ZSTD_d_windowLogMax, ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
	const char *why = unzstd_with(z);
	ZSTD_freeDStream(z);
	return why;
}

static const char *tool_missing(void)
{
	return from.compression == COMPRESSION_XZ
	               ? "it is compressed by xz, which is not installed on this node: apt install xz-utils"
	               : "it is compressed by bzip2, which is not installed on this node: apt install bzip2";
}

static void *read_all(void *)
{
	int status = 0;
	const char *why = from.compression == COMPRESSION_GZIP   ? gunzip()
	                  : from.compression == COMPRESSION_ZSTD ? unzstd()
	                                                         : copy();
	if (from.tool) {
		close(from.fd);
		if (waitpid(from.tool, &status, 0) > 0 && status && !why)
			why = status == 127 << 8 ? tool_missing() : "invalid compressed data";
	}
	end(why);
	return NULL;
}

static void *hash_all(void *)
{
	const char *p;
	for (size_t n; (n = slot_wait(TO_HASH, &p)) > 0; slot_done(TO_HASH))
		sha256_update(&from.sha, n, (const uint8_t *)p);
	return NULL;
}

/* ---- start ------------------------------------------------------------------------------------ */

[[noreturn]] static void become_tool(const char *name)
{
	confine(&(struct confine){ .name = name,
	                           .user = CONFINE_FILES,
	                           .enter_root = jail_enter_programs,
	                           .threads = true,
	                           .calls = JAIL_READ_CALLS "execve mmap mprotect arch_prctl set_tid_address prlimit64 "
	                                                    "pipe pipe2 fadvise64" });
	execvpe(name, (char *[]){ (char *)name, (char *)"-dc", NULL }, (char *[]){ NULL });
	_exit(127);
}

/* Starts the program that decompresses, and a process that writes the part of the file to its standard input. */
static int run_tool(const char *name, char *why)
{
	int raw[2], plain[2];
	static char buf[64 << 10];
	if (pipe2(raw, O_CLOEXEC) || pipe2(plain, O_CLOEXEC))
		return errno;
	pid_t filler = fork();
	if (filler == 0) {
		close(raw[0]);
		close(plain[0]);
		close(plain[1]);
		confine(&(struct confine){ .name = "mesh-pipe", .user = CONFINE_FILES, .calls = FEED_CALLS });
		for (ssize_t n; (n = take(buf, sizeof(buf))) > 0;)
			if (write_all(raw[1], buf, (size_t)n))
				_exit(1);
		_exit(0);
	}
	from.tool = fork();
	if (from.tool == 0) {
		dup2(raw[0], 0);
		dup2(plain[1], 1);
		become_tool(name);
	}
	close(raw[0]);
	close(raw[1]);
	close(plain[1]);
	from.fd = plain[0];
	from.head_len = 0;
	from.left = -1;
	if (filler > 0 && from.tool > 0)
		return 0;
	snprintf(why, FEED_WHY, "%s: %s", name, strerror(errno));
	return errno ? errno : EIO;
}

/* 0 or an errno. */
static int read_head(int fd, int64_t offset)
{
	ssize_t n;
	if (offset < 0) {
		while (from.head_len < sizeof(from.head) &&
		       (n = read(fd, from.head + from.head_len, sizeof(from.head) - from.head_len))) {
			if (n < 0)
				return errno;
			from.head_len += (size_t)n;
		}
		return 0;
	}
	do
		n = pread(fd, from.head, sizeof(from.head), offset);
	while (n >= 0 && n < (ssize_t)sizeof(from.head) && may_grow());
	return n < 0 || lseek(fd, offset, SEEK_SET) < 0 ? errno : 0;
}

int feed_start(int fd, int64_t offset, int64_t size, char why[FEED_WHY])
{
	int rc = read_head(fd, offset);
	from.fd = fd;
	from.left = size;
	from.compression = compression_of(from.head);
	if (!rc && (from.compression == COMPRESSION_XZ || from.compression == COMPRESSION_BZIP2))
		rc = run_tool(from.compression == COMPRESSION_XZ ? "xz" : "bzip2", why);
	sha256_init(&from.sha);
	if (rc && !*why)
		snprintf(why, FEED_WHY, "%s", strerror(rc));
	return rc;
}

static void start_threads(void)
{
	if (from.reading)
		return;
	from.reading = true;
	int rc = pthread_create(&from.hashes, NULL, hash_all, NULL);
	if (!rc)
		rc = pthread_create(&from.reads, NULL, read_all, NULL);
	if (!rc)
		return;
	fprintf(stderr, "cannot start a thread: %s\n", strerror(rc));
	_exit(1);
}

ssize_t feed_next(const char **piece)
{
	start_threads();
	if (ring.held)
		slot_done(TO_CALLER);
	size_t n = slot_wait(TO_CALLER, piece);
	ring.held = n > 0;
	return n || !*ring.why ? (ssize_t)n : -1;
}

int feed_end(char hash[65], char why[FEED_WHY])
{
	uint8_t sum[SHA256_DIGEST_SIZE];
	start_threads();
	pthread_join(from.reads, NULL);
	pthread_join(from.hashes, NULL);
	sha256_digest(&from.sha, sizeof(sum), sum);
	hex_format(sum, sizeof(sum), hash);
	if (*ring.why)
		snprintf(why, FEED_WHY, "%s", ring.why);
	return ring.code;
}
