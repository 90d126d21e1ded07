/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/layers.h"

#include <errno.h>
#include <nettle/sha2.h>
#include <stdio.h>
#include <sys/file.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "base/core/mem.h"
#include "control/helpers/registry/folder.h"
#include "control/helpers/registry/monitor.h"

#define AT_ONCE 3
#define SAY_MS 2000
#define SHARED_MS 50 /* between two looks at a layer that another pull downloads */

struct download {
	const struct fetch *want;
	int fd;
	bool kept; /* the file has a second name, in the directory for unfinished layers */
	struct sha256_ctx sha;
	int64_t have, skip; /* bytes written; bytes of this answer that are here already */
	bool done, checked; /* checked: the answer's status was looked at */
	bool locked;        /* this pull holds the file's lock, so it is the one to download the layer */
	int error;          /* of a write */
	CURL *running;
	struct attempt attempt;
	int64_t next_ms, said_ms, said_percent;
};

static void say(struct download *l, const char *text)
{
	fprintf(stderr, "%.12s: %s\n", l->want->hex, text);
}

/* At most every two seconds, and only when the number has changed. */
static void say_progress(struct download *l, int64_t now)
{
	int64_t percent = l->want->size ? l->have * 100 / l->want->size : 0;
	if (now - l->said_ms < SAY_MS || percent == l->said_percent || percent >= 100)
		return;
	l->said_ms = now;
	l->said_percent = percent;
	fprintf(stderr, "%.12s: Downloading %lld%% of %.1f MB\n", l->want->hex, (long long)percent,
	        (double)l->want->size / 1e6);
}

/* ---- unfinished layers ------------------------------------------------------------------------ */

/* Reads what other pulls have written, up to the end of the file. */
static void read_rest(struct download *l)
{
	static uint8_t piece[256 << 10];
	for (ssize_t n; (n = read(l->fd, piece, sizeof(piece))) > 0; l->have += n)
		sha256_update(&l->sha, (size_t)n, piece);
}

static int layer_open(struct download *l, struct mesh_err *err)
{
	l->said_ms = clock_mono_ms();
	l->attempt = (struct attempt){ .layer = true, .verified = true };
	sha256_init(&l->sha);
	say(l, "Pulling fs layer");
	int rc = monitor_ask(REQUEST_LAYER, l->want->hex, l->want->size, &l->fd, err);
	l->kept = rc == 1;
	return rc < 0 ? rc : 0;
}

static void layer_forget(const struct download *l)
{
	if (l->kept)
		monitor_ask(REQUEST_FORGET, l->want->hex, 0, NULL, NULL);
}

static void layer_close(struct download *l)
{
	if (l->running)
		curl_easy_cleanup(l->running);
	if (l->fd >= 0)
		close(l->fd);
	attempt_fini(&l->attempt);
}

/* ---- one layer -------------------------------------------------------------------------------- */

/* A server that knows no ranges sends the layer from its beginning: what is here already is skipped. */
static size_t on_data(char *p, size_t, size_t n, void *arg)
{
	struct download *l = arg;
	long status = 0;
	size_t all = n;
	if (!l->checked) {
		curl_easy_getinfo(l->running, CURLINFO_RESPONSE_CODE, &status);
		l->checked = true;
		l->skip = status == 200 ? l->have : status == 206 ? 0 : INT64_MAX;
	}
	if (l->skip == INT64_MAX) {
		attempt_add_refusal(&l->attempt, p, n);
		return all;
	}
	size_t old = (int64_t)n < l->skip ? n : (size_t)l->skip;
	l->skip -= (int64_t)old;
	p += old;
	n -= old;
	if (!n)
		return all;
	l->error = (int64_t)n > l->want->size - l->have ? -EMSGSIZE : write_all(l->fd, p, n);
	if (l->error)
		return 0;
	sha256_update(&l->sha, n, (const uint8_t *)p);
	l->have += (int64_t)n;
	l->attempt.failed = 0;
	l->attempt.logged_in = false;
	return all;
}

static void layer_start(struct client *c, struct download *l)
{
	CLEAN_FREE char *path = xasprintf("blobs/sha256:%s", l->want->hex),
			*range = xasprintf("%lld-", (long long)l->have);
	l->running = client_request(c, &l->attempt, path);
	l->checked = false;
	curl_easy_setopt(l->running, CURLOPT_WRITEFUNCTION, on_data);
	curl_easy_setopt(l->running, CURLOPT_WRITEDATA, l);
	curl_easy_setopt(l->running, CURLOPT_BUFFERSIZE, 512L << 10);
	if (l->have)
		curl_easy_setopt(l->running, CURLOPT_RANGE, range);
	curl_multi_add_handle(c->multi, l->running);
}

/* All bytes are here. A layer that is not what its digest says is not kept. */
static int layer_check(const struct client *c, struct download *l, struct mesh_err *err)
{
	uint8_t sum[SHA256_DIGEST_SIZE];
	char hex[65];
	sha256_digest(&l->sha, sizeof(sum), sum);
	hex_format(sum, sizeof(sum), hex);
	layer_forget(l);
	(void)flock(l->fd, LOCK_UN); /* other pulls may be waiting; the end of this process frees them too */
	l->done = true;
	if (!streq(hex, l->want->hex))
		return mesh_fail(err, MESH_E_CORRUPT, "registry %s: layer %.12s does not match its digest", c->host,
		                 l->want->hex);
	say(l, "Download complete");
	return 0;
}

static int layer_failed(const struct client *c, struct download *l, struct mesh_err *err)
{
	layer_forget(l);
	return l->error == -EMSGSIZE
	               ? mesh_fail(err, MESH_E_CORRUPT, "registry %s: layer %.12s is larger than its manifest says",
	                           c->host, l->want->hex)
	               : mesh_fail(err, l->error, "cannot write layer %.12s", l->want->hex);
}

static int layer_ended(struct client *c, struct download *l, CURLcode code, struct mesh_err *err)
{
	/* An answer that ends early without an error of the connection is continued like one with an error. */
	long status = 0;
	curl_easy_getinfo(l->running, CURLINFO_RESPONSE_CODE, &status);
	if (!code && status / 100 == 2 && l->have < l->want->size)
		code = CURLE_PARTIAL_FILE;
	int rc = l->error ? layer_failed(c, l, err) : client_assess(&l->attempt, l->running, code, err);
	curl_multi_remove_handle(c->multi, l->running);
	curl_easy_cleanup(TAKE(l->running));
	l->next_ms = clock_mono_ms() + l->attempt.after_ms;
	CLEAN_FREE char *pause = attempt_pause_text(&l->attempt),
			*words = rc == CLIENT_MISSING ? xstrdup(err->msg) : NULL;
	if (rc == 1 && l->attempt.after_ms)
		say(l, pause ? pause : "Retrying");
	if (words)
		return mesh_fail(err, MESH_E_NOT_FOUND, "registry %s: it lacks layer %.12s%s%s", c->host, l->want->hex,
		                 *words ? ": " : "", words);
	return rc < 0 ? rc : rc ? 0 : layer_check(c, l, err);
}

/* ---- all -------------------------------------------------------------------------------------- */

/* Locks the next layers that no other pull downloads, reads what others have written, and checks complete layers. */
static int look_at_files(const struct client *c, struct download *v, size_t n, struct mesh_err *err)
{
	int rc = 0, locked = 0;
	for (size_t i = 0; i < n; i++)
		locked += v[i].locked && !v[i].done;
	for (struct download *l = v; l < v + n && !rc; l++) {
		if (l->done || l->locked)
			continue;
		l->locked = locked < AT_ONCE && (!l->kept || !flock(l->fd, LOCK_EX | LOCK_NB));
		read_rest(l);
		if (l->have >= l->want->size)
			rc = layer_check(c, l, err);
		locked += l->locked && !l->done;
	}
	return rc;
}

/* A mirror has failed, and all downloads continue at the next server. False: there is none, or err is not the mirror's. */
static bool leave_mirror(struct client *c, struct download *v, size_t n, struct mesh_err *err)
{
	for (struct download *l = v; l < v + n; l++) {
		if (l->error || err->code == MESH_E_CORRUPT) /* wrong bytes have been unpacked already */
			return false;
		if (l->running) {
			curl_multi_remove_handle(c->multi, l->running);
			curl_easy_cleanup(TAKE(l->running));
		}
		attempt_fini(&l->attempt);
		l->attempt = (struct attempt){ .layer = true, .verified = true };
		l->next_ms = 0;
	}
	return client_leave_mirror(c, err);
}

static bool all_done(const struct download *v, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!v[i].done)
			return false;
	return true;
}

/* Returns for how long to wait at most. */
static int start_some(struct client *c, struct download *v, size_t n)
{
	int64_t now = clock_mono_ms(), wait = 1000;
	for (struct download *l = v; l < v + n; l++) {
		if (l->done)
			continue;
		say_progress(l, now);
		int64_t pause = l->locked ? l->next_ms - now : SHARED_MS;
		if (!l->running && pause <= 0)
			layer_start(c, l);
		else if (!l->running && pause < wait)
			wait = pause;
	}
	return (int)wait;
}

static struct download *of(struct download *v, size_t n, const CURL *h)
{
	for (size_t i = 0; i < n; i++)
		if (v[i].running == h)
			return &v[i];
	return NULL;
}

static int run(struct client *c, struct download *v, size_t n, struct mesh_err *err)
{
	for (;;) {
		int rc = look_at_files(c, v, n, err);
		if (rc || all_done(v, n))
			return rc;
		int running, more, wait = start_some(c, v, n);
		if (!folder_is_wanted())
			return mesh_fail(err, MESH_E_CLOSED, "it is not wanted any more");
		if (curl_multi_perform(c->multi, &running))
			abort(); /* out of memory */
		for (const CURLMsg *m; (m = curl_multi_info_read(c->multi, &more));) {
			struct download *l = of(v, n, m->easy_handle);
			rc = layer_ended(c, l, m->data.result, err);
			if (rc && !leave_mirror(c, v, n, err))
				return rc;
			wait = 0;
		}
		if (wait)
			curl_multi_poll(c->multi, NULL, 0, wait, NULL);
	}
}

int layers_fetch(struct client *c, const struct fetch *v, size_t n, void (*begun)(void), struct mesh_err *err)
{
	struct download *all = xcalloc(n + 1, sizeof(*all));
	int rc = 0;
	for (size_t i = 0; i < n; i++)
		all[i].fd = -1;
	for (size_t i = 0; i < n && !rc; i++) {
		all[i].want = &v[i];
		rc = layer_open(&all[i], err);
	}
	if (!rc) {
		begun();
		rc = run(c, all, n, err);
	}
	for (size_t i = 0; i < n; i++)
		layer_close(&all[i]);
	free(all);
	return rc;
}
