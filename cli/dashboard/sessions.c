/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/dashboard/sessions.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/random.h>

#include "base/core/map.h"

#define CODES_MAX 32       /* unused ones; one more ends the oldest */
#define TICKETS_MAX 100000 /* used within LINK_NS */

struct code {
	char text[SECRET_TEXT];
	uid_t uid;
	int64_t since;
};
struct sessions {
	pthread_mutex_t lock;
	struct VEC(struct code) codes;
	struct VEC(struct session) open;
	struct map used; /* ticket -> int64_t, when */
};

static void unlock(struct sessions **s)
{
	pthread_mutex_unlock(&(*s)->lock);
}
#define LOCK(s) __attribute__((cleanup(unlock))) struct sessions *locked = (pthread_mutex_lock(&(s)->lock), (s))

static void secret_make(char out[SECRET_TEXT])
{
	uint8_t bits[SECRET_TEXT / 2];

	if (getrandom(bits, sizeof(bits), 0) != (ssize_t)sizeof(bits))
		abort();
	for (size_t i = 0; i < sizeof(bits); i++)
		snprintf(out + 2 * i, 3, "%02x", bits[i]);
}

/* The time that it takes does not tell where they differ. */
static bool secret_equal(const char secret[SECRET_TEXT], const char *given)
{
	unsigned differs = 0;

	if (!given || strlen(given) != SECRET_TEXT - 1)
		return false;
	while (*given)
		differs |= (unsigned char)(*secret++ ^ *given++);
	return !differs;
}

struct sessions *sessions_new(void)
{
	struct sessions *s = XNEW(struct sessions);

	pthread_mutex_init(&s->lock, NULL);
	return s;
}

void sessions_free(struct sessions *s)
{
	MAP_FOREACH(&s->used, e)
		free(e->value);
	map_fini(&s->used);
	vec_fini(&s->codes);
	vec_fini(&s->open);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

/* ---- links ---- */

void sessions_invite(struct sessions *s, uid_t uid, int64_t now, char code[SECRET_TEXT])
{
	struct code c = { .uid = uid, .since = now };
	LOCK(s);

	secret_make(c.text);
	if (s->codes.len == CODES_MAX)
		vec_remove(&s->codes, 0);
	vec_push(&s->codes, c);
	memcpy(code, c.text, SECRET_TEXT);
}

bool sessions_use_code(struct sessions *s, const char *code, uid_t peer, int64_t now)
{
	LOCK(s);

	for (size_t i = 0; i < s->codes.len; i++) {
		const struct code *c = &s->codes.data[i];
		if (!secret_equal(c->text, code))
			continue;
		if (c->uid != ANY_UID && ((peer != c->uid && peer != 0) || now - c->since > LINK_NS))
			return false;
		vec_remove(&s->codes, i);
		return true;
	}
	return false;
}

bool sessions_use_ticket(struct sessions *s, const char *ticket, int64_t now)
{
	LOCK(s);

	/* Twice its life allows for managers whose clocks differ. */
	MAP_FOREACH(&s->used, e)
		if (now - *(int64_t *)e->value > 2 * LINK_NS)
			free(map_del(&s->used, e->key));
	if (map_has(&s->used, ticket) || s->used.count >= TICKETS_MAX)
		return false;
	map_put(&s->used, ticket, xmemdup(&now, sizeof(now)));
	return true;
}

/* ---- sessions ---- */

static struct session *find(struct sessions *s, const char *cookie, const char *token)
{
	for (size_t i = 0; i < s->open.len; i++)
		if (secret_equal(s->open.data[i].cookie, cookie) && secret_equal(s->open.data[i].token, token))
			return &s->open.data[i];
	return NULL;
}

void sessions_open(struct sessions *s, struct session *who, int64_t now)
{
	size_t own = 0;
	LOCK(s);

	secret_make(who->cookie);
	secret_make(who->token);
	who->since = now;
	who->streams = 0;
	for (size_t i = s->open.len; i--;)
		if (streq(s->open.data[i].user, who->user) && ++own >= SESSIONS_OF_USER)
			vec_remove(&s->open, i);
	vec_push(&s->open, *who);
}

bool sessions_find(struct sessions *s, const char *cookie, const char *token, struct session *out)
{
	LOCK(s);
	const struct session *found = find(s, cookie, token);

	if (found)
		*out = *found;
	return found;
}

bool sessions_alive(struct sessions *s, const struct session *who)
{
	LOCK(s);

	return find(s, who->cookie, who->token);
}

void sessions_end(struct sessions *s, const struct session *who)
{
	LOCK(s);
	const struct session *found = find(s, who->cookie, who->token);
	size_t at = found ? (size_t)(found - s->open.data) : 0;

	if (found)
		vec_remove(&s->open, at);
}

bool sessions_stream_begin(struct sessions *s, const struct session *who)
{
	LOCK(s);
	struct session *found = find(s, who->cookie, who->token);

	return found && found->streams < SESSION_STREAMS && ++found->streams;
}

void sessions_stream_end(struct sessions *s, const struct session *who)
{
	LOCK(s);
	struct session *found = find(s, who->cookie, who->token);

	if (found)
		found->streams--;
}

static struct session *copy_all(struct sessions *s, size_t *n)
{
	LOCK(s);

	*n = s->open.len;
	return *n ? xmemdup(s->open.data, *n * sizeof(struct session)) : NULL;
}

void sessions_review(struct sessions *s, int64_t now, bool (*valid)(void *arg, const char *ticket), void *arg)
{
	size_t n;
	CLEAN_FREE struct session *all = copy_all(s, &n);

	for (size_t i = 0; i < n; i++)
		if (*all[i].ticket && (now - all[i].since > SESSION_NS || !valid(arg, all[i].ticket)))
			sessions_end(s, &all[i]);
}
