/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/client.h"

#include <stdio.h>
#include <time.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/net/http.h"
#include "base/core/mem.h"
#include "base/core/version.h"
#include "base/text/url.h"

#define MAX_ANSWER (1u << 20)
#define MAX_REFUSAL (16u << 10)
#define MAX_REDIRECTS 10
#define CONNECT_S 30L
#define STALLED_S 30L
#define STORING_S 300L /* a registry answers an upload when it has checked and stored all of it */

/* ---- where it is ------------------------------------------------------------------------------ */

static const struct credentials anonymous;

static bool at_mirror(const struct client *c)
{
	return c->passed < c->config->n_mirrors;
}

static const struct credentials *login_of(const struct client *c)
{
	return at_mirror(c) ? &anonymous : &c->login;
}

static void secret_drop(char **text)
{
	free_secret(TAKE(*text));
}

static void drop_token(struct client *c)
{
	secret_drop(&c->token);
	secret_drop(&c->identity);
}

static void server_init(struct client *c)
{
	const struct mirror *m = at_mirror(c) ? &c->config->mirrors[c->passed] : NULL;
	struct url url = url_parse(m && url_rest(m->url) ? m->url : c->registry, URL_ADDRESS);
	c->prefix = url.path.p;
	snprintf(c->host, sizeof(c->host), "%.*s", (int)url.authority.n, url.authority.p);
	c->plain = m && url_after(m->url, "http");
	c->insecure = m ? m->insecure || c->plain : c->config->insecure;
	c->reached = c->withheld = false;
	c->scheme = CHALLENGE_NONE;
}

static void server_fini(struct client *c)
{
	drop_token(c);
	for (size_t i = 0; i < CLIENT_GUESTS; i++) {
		free(TAKE(c->guests[i].origin));
		secret_drop(&c->guests[i].token);
	}
}

int client_init(struct client *c, const char *ref, const struct client_config *config, struct mesh_err *err)
{
	size_t host = strcspn(ref, "/");
	const char *repo = ref + host + (ref[host] == '/');
	size_t n = strcspn(repo, ":@");
	if (!host || host >= sizeof(c->registry) || n >= sizeof(c->repo))
		return mesh_fail(err, MESH_E_INVALID, "invalid reference format: '%s'", ref);
	snprintf(c->registry, sizeof(c->registry), "%.*s", (int)host, ref);
	snprintf(c->repo, sizeof(c->repo), "%.*s", (int)n, repo);
	c->config = config;
	c->multi = curl_multi_init();
	if (!c->multi)
		abort(); /* out of memory */
	curl_multi_setopt(c->multi, CURLMOPT_PIPELINING, (long)CURLPIPE_NOTHING);
	for (c->passed = 0; c->passed <= config->n_mirrors; c->passed++) {
		server_init(c);
		trust_init(&c->trust[c->passed], c->host);
	}
	c->passed = 0;
	server_init(c);
	if (!config->authfile)
		return 0;
	struct buf b = { 0 };
	int rc = fs_read(config->authfile, MAX_ANSWER, &b, err);
	if (!rc)
		rc = credentials_read((char *)b.data, b.len, &c->login, err);
	buf_fini_secret(&b);
	return rc;
}

bool client_leave_mirror(struct client *c, struct mesh_err *err)
{
	if (!at_mirror(c))
		return false;
	snprintf(c->mirror_failed, sizeof(c->mirror_failed), "the mirror %.80s failed: %.200s", c->host,
	         *err->msg ? err->msg : "not found");
	*err = (struct mesh_err){ 0 };
	server_fini(c);
	c->passed++;
	server_init(c);
	fprintf(stderr, "Asking %s, because %s\n", c->host, c->mirror_failed);
	return true;
}

void client_fini(struct client *c)
{
	curl_multi_cleanup(c->multi);
	credentials_wipe(&c->login);
	for (size_t i = 0; i < ARRAY_SIZE(c->trust); i++)
		trust_fini(&c->trust[i]);
	server_fini(c);
}

/* ---- requests --------------------------------------------------------------------------------- */

/* The next try begins at the registry, which may lead to another place then. */
static void attempt_rewind(struct attempt *a)
{
	secret_drop(&a->elsewhere); /* the URL may be a signed one */
	a->redirects = a->guests = 0;
}

void attempt_fini(struct attempt *a)
{
	attempt_rewind(a);
	buf_fini(&a->refusal);
}

void attempt_add_refusal(struct attempt *a, const char *p, size_t n)
{
	size_t room = MAX_REFUSAL - a->refusal.len;
	buf_put(&a->refusal, p, n < room ? n : room);
}

/* Retry-After has a number of seconds, or a date. */
static int64_t seconds_until(const char *value)
{
	const int64_t year = 365 * 24 * 3600;
	char *end;
	int64_t s = strtoll(value, &end, 10);
	if (end == value)
		s = curl_getdate(value, NULL) - time(NULL);
	return s < 0 ? 0 : s > year ? year : s;
}

static size_t on_header(char *line, size_t, size_t n, void *arg)
{
	static const char ask[] = "www-authenticate:", later[] = "retry-after:";
	struct attempt *a = arg;
	if (n > 5 && starts_with(line, "HTTP/"))
		a->client->reached = true;
	else if (n > sizeof(ask) && !strncasecmp(line, ask, sizeof(ask) - 1))
		challenge_read(line + sizeof(ask) - 1, n - sizeof(ask) + 1, &a->challenge);
	else if (n > sizeof(later) && !strncasecmp(line, later, sizeof(later) - 1))
		a->retry_after_s = seconds_until(line + sizeof(later) - 1); /* libcurl ends the line with a NUL */
	return n;
}

/* The request follows no redirect: each server has credentials and a proxy of its own. */
static CURL *request(struct client *c, struct attempt *a, const char *url)
{
	CURL *h = curl_easy_init();
	if (!h)
		abort(); /* out of memory */
	a->client = c;
	a->challenge = (struct challenge){ 0 };
	a->retry_after_s = 0;
	*a->why = '\0';
	buf_clear(&a->refusal);
	a->proxy = proxy_apply(h, url);
	trust_apply(&c->trust[c->passed], h);
	curl_easy_setopt(h, CURLOPT_URL, url);
	curl_easy_setopt(h, CURLOPT_PRIVATE, a);
	curl_easy_setopt(h, CURLOPT_ERRORBUFFER, a->why);
	curl_easy_setopt(h, CURLOPT_HEADERFUNCTION, on_header);
	curl_easy_setopt(h, CURLOPT_HEADERDATA, a);
	CLEAN_FREE char *agent = xasprintf("mesh/%s", mesh_version); /* curl copies it */
	curl_easy_setopt(h, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
	curl_easy_setopt(h, CURLOPT_USERAGENT, agent);
	curl_easy_setopt(h, CURLOPT_NOSIGNAL, 1L);
	/* Credentials never leave by plain HTTP, unless the registry is an insecure one: no other origin gets them. */
	curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, c->insecure || a->verified ? "http,https" : "https");
	curl_easy_setopt(h, CURLOPT_CONNECTTIMEOUT, (c->insecure && !c->plain) || at_mirror(c) ? 5L : CONNECT_S);
	curl_easy_setopt(h, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME, STALLED_S);
	if (c->insecure) {
		curl_easy_setopt(h, CURLOPT_SSL_VERIFYPEER, 0L);
		curl_easy_setopt(h, CURLOPT_SSL_VERIFYHOST, 0L);
	}
	return h;
}

static void send_password(CURL *h, const struct credentials *login)
{
	if (!login->user)
		return;
	curl_easy_setopt(h, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
	curl_easy_setopt(h, CURLOPT_USERNAME, login->user);
	curl_easy_setopt(h, CURLOPT_PASSWORD, login->password);
}

static void send_token(CURL *h, const char *token)
{
	if (!token)
		return;
	curl_easy_setopt(h, CURLOPT_HTTPAUTH, (long)CURLAUTH_BEARER);
	curl_easy_setopt(h, CURLOPT_XOAUTH2_BEARER, token);
}

static char *url_of(const struct client *c, const char *path)
{
	const char *host = streq(c->host, "docker.io") ? "registry-1.docker.io" : c->host;
	return xasprintf("%s://%s%s/v2/%s%s%s", c->plain ? "http" : "https", host, c->prefix, c->repo,
	                 *c->repo ? "/" : "", path);
}

static bool is_registry(const struct client *c, const char *url)
{
	CLEAN_FREE char *own = url_of(c, "");
	return same_origin(own, url);
}

static const char *guest_token(const struct client *c, const char *url)
{
	for (size_t i = 0; i < CLIENT_GUESTS; i++)
		if (same_origin(c->guests[i].origin, url))
			return c->guests[i].token;
	return NULL;
}

/* The registry's credentials go only with a request to its own origin. */
static CURL *request_with_access(struct client *c, struct attempt *a, const char *first)
{
	const char *url = a->elsewhere ? a->elsewhere : first;
	CURL *h = request(c, a, url);
	if (!is_registry(c, url))
		send_token(h, guest_token(c, url));
	else if (c->scheme == CHALLENGE_BEARER)
		send_token(h, c->token);
	else if (c->scheme == CHALLENGE_BASIC)
		send_password(h, login_of(c));
	a->had_password = c->scheme == CHALLENGE_BASIC;
	return h;
}

CURL *client_request(struct client *c, struct attempt *a, const char *path)
{
	CLEAN_FREE char *url = url_of(c, path);
	return request_with_access(c, a, url);
}

static long status_of(CURL *h)
{
	long status = 0;
	curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &status);
	return status;
}

struct sink {
	struct buf *to;
	size_t max;
	bool full;
	CURL *request;
};

static size_t on_body(char *p, size_t, size_t n, void *arg)
{
	struct sink *s = arg;
	struct attempt *a;
	if (status_of(s->request) / 100 != 2) {
		curl_easy_getinfo(s->request, CURLINFO_PRIVATE, &a);
		attempt_add_refusal(a, p, n);
		return n;
	}
	s->full = n > s->max - s->to->len;
	if (!s->full)
		buf_put(s->to, p, n);
	return s->full ? 0 : n;
}

static void sink_set(CURL *h, struct sink *to)
{
	to->request = h;
	curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, on_body);
	curl_easy_setopt(h, CURLOPT_WRITEDATA, to);
}

/* Performs a request with the client's connections. No other request may be running. */
static CURLcode perform(struct client *c, CURL *h)
{
	int running = 1, left;
	curl_multi_add_handle(c->multi, h);
	while (!curl_multi_perform(c->multi, &running) && running)
		curl_multi_poll(c->multi, NULL, 0, 1000, NULL);
	const CURLMsg *m = curl_multi_info_read(c->multi, &left);
	CURLcode rc = m ? m->data.result : CURLE_FAILED_INIT;
	curl_multi_remove_handle(c->multi, h);
	return rc;
}

/* ---- failures --------------------------------------------------------------------------------- */

static char *words_of(const struct attempt *a)
{
	return challenge_complaint((char *)a->refusal.data, a->refusal.len);
}

/* a: the request whose answer may say why. */
static int refused(const struct attempt *a, struct mesh_err *err)
{
	static const char usual[] = "unauthorized: authentication required";
	CLEAN_FREE char *words = words_of(a);
	const char *text = words && !strstr(usual, words) ? words : usual;
	bool has_code = !strncasecmp(text, "unauthorized", 12) || !strncasecmp(text, "denied", 6);
	return mesh_fail(err, MESH_E_UNAUTHORIZED, "%s%s%s", has_code ? "" : "unauthorized: ", text,
	                 a->client->withheld
	                         ? " (the registry speaks TLS, but names a token server with plain HTTP, which gets no "
	                           "credentials: let it name an https URL)"
	                         : "");
}

/* Returns the name of the server of a request, for messages; the caller frees. */
static char *server_of(const struct attempt *a, const char *url)
{
	CLEAN_FREE char *origin = is_registry(a->client, url) ? NULL : origin_of(url);
	return origin ? xasprintf("registry %s leads to %s", a->client->host, origin)
	              : xasprintf("registry %s", a->client->host);
}

static enum cause cause_of(CURLcode rc)
{
	bool tls = rc == CURLE_UNSUPPORTED_PROTOCOL || rc == CURLE_SSL_CONNECT_ERROR ||
	           rc == CURLE_PEER_FAILED_VERIFICATION || rc == CURLE_SSL_CACERT_BADFILE;
	return tls ? CAUSE_REGISTRY_TLS : CAUSE_REGISTRY_UNREACHABLE;
}

static int fail_unreachable(const struct attempt *a, CURL *h, CURLcode rc, const char *who, struct mesh_err *err)
{
	long number = 0;
	char os[64] = "";
	curl_easy_getinfo(h, CURLINFO_OS_ERRNO, &number);
	if (rc == CURLE_COULDNT_CONNECT && number)
		snprintf(os, sizeof(os), "%s", strerror((int)number));
	if (*os)
		*os = (char)(*os | 0x20); /* in the middle of a sentence */
	bool plain = rc == CURLE_UNSUPPORTED_PROTOCOL;
	const char *text = plain ? "it has no TLS" : *os ? os : *a->why ? a->why : curl_easy_strerror(rc);
	const char *hint = transport_hint(rc);
	if (plain)
		hint = "; to allow that, name the registry in /etc/mesh/insecure-registries";
	else if (strstr(a->why, "wrong version number"))
		hint = "; if it speaks plain HTTP, name it in /etc/mesh/insecure-registries";
	if (a->proxy && !plain)
		return mesh_fail_as(err, cause_of(rc), MESH_E_NOT_FOUND, "%s, through the proxy in %s: %s%s", who,
		                    a->proxy, text, hint);
	return mesh_fail_as(err, cause_of(rc), MESH_E_NOT_FOUND, "%s: %s%s", who, text, hint);
}

/* Describes a request that broke off, or whose status is an error. */
static int failure(const struct attempt *a, CURL *h, CURLcode rc, const char *who, struct mesh_err *err)
{
	static const char limit[] = "toomanyrequests";
	char time[CLOCK_TEXT_MAX], later[CLOCK_TEXT_MAX + 40] = "";
	if (rc)
		return fail_unreachable(a, h, rc, who, err);
	CLEAN_FREE char *words = words_of(a);
	if (a->retry_after_s)
		snprintf(later, sizeof(later), "; it asks to wait for %s",
		         duration_format(a->retry_after_s * NS_PER_SEC, time));
	if (status_of(h) != 429)
		return mesh_fail(err, MESH_E_RUNTIME, "%s: HTTP status %ld%s%s%s", who, status_of(h), words ? ": " : "",
		                 words ? words : "", later);
	bool has_code = words && starts_with(words, limit);
	return mesh_fail(err, MESH_E_EXHAUSTED, "%s%s%s (%s%s)", has_code ? "" : limit, has_code || !words ? "" : ": ",
	                 words ? words : "", who, later);
}

static bool may_pass(CURLcode rc, long status)
{
	if (rc)
		return rc != CURLE_WRITE_ERROR && rc != CURLE_UNSUPPORTED_PROTOCOL && rc != CURLE_URL_MALFORMAT &&
		       rc != CURLE_PEER_FAILED_VERIFICATION;
	return status == 408 || status == 429 || (status >= 500 && status != 501);
}

/* How often a request is tried again, and how long its pauses are in all. */
struct patience {
	int tries;
	int64_t ms;
};

static struct patience patience_of(const struct attempt *a, bool limited)
{
	if (at_mirror(a->client)) /* another server is waiting */
		return (struct patience){ 2, 2000 };
	if (a->layer)
		return (struct patience){ 6, 90000 };
	if (limited) /* a limit that names no end may last for hours */
		return (struct patience){ a->retry_after_s ? 6 : 2, 10000 };
	return (struct patience){ 6, 20000 };
}

/* The try has failed with a->cause, which may pass. Returns 1 if another one is worth its pause, or else the error. */
static int again(struct attempt *a, struct mesh_err *err)
{
	struct patience p = patience_of(a, a->cause.code == MESH_E_EXHAUSTED);
	int64_t pause = a->failed ? 250LL << a->failed : 100, asked = a->retry_after_s * 1000;
	a->after_ms = pause > asked ? pause : asked;
	a->paused_ms = (a->failed ? a->paused_ms : 0) + a->after_ms;
	if (a->failed >= p.tries || a->paused_ms > p.ms) {
		a->failed = p.tries;
		return mesh_fail_as(err, a->cause.cause, a->cause.code, "%s", a->cause.msg);
	}
	a->failed++;
	attempt_rewind(a);
	return 1;
}

char *attempt_pause_text(const struct attempt *a)
{
	return a->after_ms < 1000 ? NULL : xasprintf("Retrying in %d s: %s", (int)(a->after_ms / 1000), a->cause.msg);
}

/* Returns 1 if the answer is a redirect, whose target the next try asks; else 0, or an error. */
static int follow(struct attempt *a, CURL *h, struct mesh_err *err)
{
	const char *to = NULL;
	curl_easy_getinfo(h, CURLINFO_REDIRECT_URL, &to);
	if (status_of(h) / 100 != 3 || !to)
		return 0;
	if (++a->redirects > MAX_REDIRECTS)
		return mesh_fail(err, MESH_E_RUNTIME, "registry %s: more than %d redirects", a->client->host,
		                 MAX_REDIRECTS);
	secret_drop(&a->elsewhere);
	a->elsewhere = xstrdup(to);
	return 1;
}

/* ---- access ----------------------------------------------------------------------------------- */

struct token_request {
	const struct challenge *challenge;
	const struct credentials *login;
	const char *scope;      /* "": a login */
	char *token, *identity; /* out; the caller wipes and frees them */
	bool may_pass;          /* out: after an error, another try may succeed */
};

static void token_query(const struct token_request *t, struct buf *query)
{
	buf_puts(query, "service=");
	url_escape(query, t->challenge->service);
	if (*t->scope) {
		buf_puts(query, "&scope=");
		url_escape(query, t->scope);
	}
	if (t->login->token) {
		buf_puts(query, "&client_id=mesh&grant_type=refresh_token&refresh_token=");
		url_escape(query, t->login->token);
	} else if (!*t->scope && t->login->user) { /* a login asks for an identity token */
		buf_puts(query, "&client_id=mesh&offline_token=true&account=");
		url_escape(query, t->login->user);
	}
}

static int assess_token(struct attempt *a, CURL *h, CURLcode rc, struct token_request *t, struct mesh_err *err)
{
	CLEAN_FREE char *who = xasprintf("the token server of registry %s", a->client->host);
	long status = status_of(h);
	int moved = rc || t->login->token ? 0 : follow(a, h, err); /* an identity token is in the request's body */
	if (t->token || moved)
		return moved;
	t->may_pass = may_pass(rc, status);
	if (rc || t->may_pass)
		return failure(a, h, rc, who, err);
	return status == 200 ? mesh_fail(err, MESH_E_RUNTIME, "%s: its answer has no token", who) : refused(a, err);
}

/* Makes one request to the token server. 1: it redirects. */
static int try_token(struct attempt *a, const char *url, const char *form, struct token_request *t,
                     struct mesh_err *err)
{
	struct buf answer = { 0 };
	struct sink sink = { &answer, MAX_ANSWER };
	CURL *h = request(a->client, a, url);
	if (form)
		curl_easy_setopt(h, CURLOPT_POSTFIELDS, form);
	else if (same_origin(url, t->challenge->realm))
		send_password(h, t->login);
	sink_set(h, &sink);
	CURLcode code = curl_easy_perform(h); /* on a connection of its own: layers may be on their way */
	if (!code && status_of(h) == 200) {
		t->token = challenge_token((char *)answer.data, answer.len);
		t->identity = challenge_identity((char *)answer.data, answer.len);
	}
	int rc = assess_token(a, h, code, t, err);
	curl_easy_cleanup(h);
	buf_fini_secret(&answer);
	return rc;
}

/*
 * Gets an access token for the request a from the server that its challenge names. Returns as client_assess does: if the
 * server fails for the moment, a is tried again, and asks for a token again.
 */
static int fetch_token(struct attempt *a, struct token_request *t, struct mesh_err *err)
{
	const char *realm = t->challenge->realm;
	struct attempt own = { .client = a->client };
	struct buf query = { 0 };
	int rc;
	token_query(t, &query);
	CLEAN_FREE char *url = t->login->token
	                               ? xstrdup(realm)
	                               : xasprintf("%s%c%s", realm, strchr(realm, '?') ? '&' : '?', buf_str(&query));
	do
		rc = try_token(&own, own.elsewhere ? own.elsewhere : url, t->login->token ? buf_str(&query) : NULL, t,
		               &a->cause);
	while (rc == 1);
	a->retry_after_s = own.retry_after_s;
	attempt_fini(&own);
	buf_fini_secret(&query);
	if (!rc)
		return 1;
	a->logged_in = false;
	return t->may_pass ? again(a, err) : mesh_fail_as(err, a->cause.cause, rc, "%s", a->cause.msg);
}

static char *scope_of(const struct client *c)
{
	return *c->repo ? xasprintf("repository:%s:pull%s", c->repo, c->pushes ? ",push" : "") : xstrdup("");
}

/* The registry asks for credentials. Returns as client_assess does. */
static int log_in(struct attempt *a, struct mesh_err *err)
{
	struct client *c = a->client;
	const struct challenge *ch = &a->challenge;
	const struct credentials *login = login_of(c);
	attempt_rewind(a);
	a->logged_in = true;
	c->scheme = ch->scheme;
	if (ch->scheme != CHALLENGE_BEARER)
		return ch->scheme == CHALLENGE_BASIC && login->user && !a->had_password ? 1 : refused(a, err);
	c->withheld = (login->user || login->token) && !c->plain && strncasecmp(ch->realm, "https://", 8);
	if (c->withheld && !*c->repo) /* a login without credentials would prove nothing */
		return refused(a, err);
	CLEAN_FREE char *scope = scope_of(c);
	struct token_request t = { ch, c->withheld ? &anonymous : login, scope };
	int rc = fetch_token(a, &t, err);
	drop_token(c);
	c->token = t.token;
	c->identity = t.identity;
	return rc;
}

/* Takes origin and token. */
static void add_guest(struct client *c, char *origin, char *token)
{
	size_t old = 0;
	while (old < CLIENT_GUESTS - 1 && !streq(c->guests[old].origin, origin))
		old++;
	free(c->guests[old].origin);
	secret_drop(&c->guests[old].token);
	memmove(c->guests + 1, c->guests, old * sizeof(*c->guests));
	c->guests[0].origin = origin;
	c->guests[0].token = token;
}

/* url, where a redirect has led to, refuses the request; it may take an anonymous token. Returns as client_assess does. */
static int enter_as_guest(struct attempt *a, const char *url, long status, struct mesh_err *err)
{
	struct client *c = a->client;
	CLEAN_FREE char *origin = origin_of(url), *words = words_of(a),
			*scope = *a->challenge.scope ? xstrdup(a->challenge.scope) : scope_of(c);
	struct token_request t = { &a->challenge, &anonymous, scope };
	bool may = status == 401 && a->challenge.scheme == CHALLENGE_BEARER && *c->repo && a->guests++ < CLIENT_GUESTS;
	int rc = may ? fetch_token(a, &t, err) : MESH_E_UNAUTHORIZED;
	secret_drop(&t.identity);
	if (rc == MESH_E_UNAUTHORIZED)
		return mesh_fail(
			err, rc,
			"unauthorized: authentication required by %s, to which registry %s redirects; it does not get "
			"the registry's credentials%s%s",
			origin ? origin : "a server", c->host, words ? ", and says: " : "", words ? words : "");
	if (t.token) {
		add_guest(c, TAKE(origin), t.token);
		secret_drop(&a->elsewhere);
		a->elsewhere = xstrdup(url);
	}
	return rc;
}

/* ---- what follows ----------------------------------------------------------------------------- */

static int missing(const struct attempt *a, struct mesh_err *err)
{
	CLEAN_FREE char *words = words_of(a);
	if (err) {
		err->code = CLIENT_MISSING;
		snprintf(err->msg, sizeof(err->msg), "%s", words ? words : "");
	}
	return CLIENT_MISSING;
}

int client_assess(struct attempt *a, CURL *h, CURLcode rc, struct mesh_err *err)
{
	struct client *c = a->client;
	const char *url = NULL;
	long status = rc ? 0 : status_of(h);
	a->after_ms = 0;
	if (rc && c->insecure && !c->plain && !c->reached && !at_mirror(c)) {
		c->plain = true;
		return 1;
	}
	if (status / 100 == 2)
		return 0;
	int moved = rc ? 0 : follow(a, h, err);
	if (moved)
		return moved;
	curl_easy_getinfo(h, CURLINFO_EFFECTIVE_URL, &url);
	if ((status == 401 || status == 403) && !is_registry(c, url))
		return enter_as_guest(a, url, status, err);
	if (status == 401 && !a->logged_in) /* a token may also have run out */
		return log_in(a, err);
	if (status == 401 || status == 403)
		return refused(a, err);
	if (status == 404)
		return missing(a, err);
	CLEAN_FREE char *who = server_of(a, url);
	int code = failure(a, h, rc, who, &a->cause);
	return c->reached && may_pass(rc, status) ? again(a, err)
	                                          : mesh_fail_as(err, a->cause.cause, code, "%s", a->cause.msg);
}

static void pause_before(const struct attempt *a)
{
	struct timespec t = { a->after_ms / 1000, a->after_ms % 1000 * 1000000 };
	CLEAN_FREE char *text = attempt_pause_text(a);
	if (text)
		fprintf(stderr, "%s\n", text);
	(void)nanosleep(&t, NULL); /* a signal may shorten the pause */
}

/* ---- requests that wait for their answer ------------------------------------------------------ */

struct exchange {
	const char *method;
	const char *header; /* may be NULL */
	const void *body;   /* NULL: none */
	size_t size;
	struct buf *answer; /* NULL: it is not wanted */
	size_t max;
	/* of the answer */
	long status;
	char type[96], digest[72];
	CURLU *location; /* NULL: it is not wanted */
};

static const char *header_of(CURL *h, const char *name)
{
	struct curl_header *said;
	return curl_easy_header(h, name, 0, CURLH_HEADER, -1, &said) ? "" : said->value;
}

static void read_headers(CURL *h, struct exchange *x)
{
	const char *type = header_of(h, "Content-Type"), *url = NULL;
	snprintf(x->type, sizeof(x->type), "%.*s", (int)strcspn(type, "; "), type);
	const char *v = header_of(h, "Docker-Content-Digest");
	if (starts_with(v, "sha256:") && strspn(v + 7, "0123456789abcdef") == 64 && !v[71])
		memcpy(x->digest, v, 72);
	/* Location may be relative to the URL that has answered. If it is missing or invalid, x->location is empty. */
	const char *location = header_of(h, "Location");
	curl_easy_getinfo(h, CURLINFO_EFFECTIVE_URL, &url);
	if (x->location && (!*location || curl_url_set(x->location, CURLUPART_URL, url, 0) ||
	                    curl_url_set(x->location, CURLUPART_URL, location, 0)))
		curl_url_set(x->location, CURLUPART_URL, NULL, 0);
}

static void set_body(CURL *h, const struct exchange *x)
{
	curl_easy_setopt(h, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)x->size);
	curl_easy_setopt(h, CURLOPT_POSTFIELDS, x->body);
	curl_easy_setopt(h, CURLOPT_CUSTOMREQUEST, x->method);
	curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME, x->size ? STORING_S : STALLED_S);
}

/* Makes one try, and returns as client_assess does. */
static int try_once(struct client *c, struct attempt *a, const char *url, struct exchange *x, struct mesh_err *err)
{
	struct curl_slist *headers = x->header ? curl_slist_append(NULL, x->header) : NULL;
	CLEAN_BUF struct buf unwanted = { 0 };
	struct sink sink = { x->answer ? x->answer : &unwanted, x->answer ? x->max : MAX_ANSWER };
	bool head = streq(x->method, "HEAD");
	buf_clear(sink.to);
	CURL *h = request_with_access(c, a, url);
	curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(h, CURLOPT_NOBODY, (long)head);
	if (x->body)
		set_body(h, x);
	sink_set(h, &sink);
	CURLcode code = perform(c, h);
	CLEAN_FREE char *who = server_of(a, url);
	x->status = status_of(h);
	int rc = 0;
	if (sink.full)
		rc = mesh_fail(err, MESH_E_INVALID, "registry %s: its answer is larger than %zu bytes", c->host,
		               sink.max);
	else if (x->body && x->status == 404)
		rc = failure(a, h, code, who, err);
	else if (!head || (x->status != 405 && x->status != 501)) /* not every registry knows HEAD */
		rc = client_assess(a, h, code, err);
	if (!rc && x->status / 100 == 2)
		read_headers(h, x);
	curl_easy_cleanup(h);
	curl_slist_free_all(headers);
	return rc;
}

static int try_all(struct client *c, struct attempt *a, const char *path, struct exchange *x, struct mesh_err *err)
{
	int rc;
	a->verified = !x->body && strstr(path, "/sha256:") && !c->pushes;
	a->after_ms = 0;
	do {
		CLEAN_FREE char *url = url_of(c, path); /* a try may change the scheme */
		pause_before(a);
		rc = try_once(c, a, url, x, err);
	} while (rc == 1);
	return rc;
}

static int exchange(struct client *c, const char *path, struct exchange *x, struct mesh_err *err)
{
	struct attempt a = { 0 };
	int rc = try_all(c, &a, path, x, err);
	attempt_fini(&a);
	return rc;
}

int client_get(struct client *c, const char *path, const char *header, size_t max, struct buf *out, char type[96],
               struct mesh_err *err)
{
	struct exchange x = { "GET", header, .answer = out, .max = max };
	int rc = exchange(c, path, &x, err);
	if (type)
		strcpy(type, x.type);
	return rc;
}

int client_head(struct client *c, const char *path, const char *header, size_t max, struct buf *out, char type[96],
                char digest[72], struct mesh_err *err)
{
	struct exchange x = { "HEAD", header, .answer = out, .max = max };
	struct attempt a = { 0 };
	int rc = try_all(c, &a, path, &x, err);
	strcpy(digest, x.digest);
	/* The answer to HEAD has no words for an error, and some servers refuse only HEAD. A token server had its say. */
	bool by_token_server = x.status == 401 && !a.logged_in && !a.guests;
	if (rc ? x.status >= 400 && !by_token_server : !*digest) {
		x.method = "GET";
		*err = (struct mesh_err){ 0 };
		attempt_rewind(&a);
		rc = try_all(c, &a, path, &x, err);
	}
	strcpy(type, x.type);
	attempt_fini(&a);
	return rc;
}

/* ---- uploads ---------------------------------------------------------------------------------- */

#define OCTETS "Content-Type: application/octet-stream"

/* Begins an upload. url: where to put the blob, which may be on another host; NULL: the repository has the blob. */
static int begin_upload(struct client *c, const char *digest, char **url, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("blobs/%s", digest), *query = xasprintf("digest=%s", digest);
	struct exchange head = { "HEAD" };
	char *whole = NULL;
	int rc = exchange(c, path, &head, err);
	if (rc ? head.status != 404 : head.status == 200)
		return rc;
	*err = (struct mesh_err){ 0 };
	struct exchange post = { "POST", OCTETS, "", .location = curl_url() };
	rc = exchange(c, "blobs/uploads/", &post, err);
	if (!rc && (curl_url_set(post.location, CURLUPART_QUERY, query, CURLU_APPENDQUERY | CURLU_URLENCODE) ||
	            curl_url_get(post.location, CURLUPART_URL, &whole, 0)))
		rc = mesh_fail(err, MESH_E_NOT_FOUND, "registry %s: it names no location for an upload", c->host);
	*url = xstrdup(whole);
	curl_free(whole);
	curl_url_cleanup(post.location);
	return rc;
}

/* Each try is a new upload: the registry may have kept a part of the last one, or all of it. */
int client_put_blob(struct client *c, const char *digest, const void *data, size_t n, struct mesh_err *err)
{
	struct exchange put = { "PUT", OCTETS, data, n };
	struct attempt a = { .layer = true };
	int rc;
	do {
		char *url = xstrdup(a.elsewhere);
		pause_before(&a);
		rc = url ? 0 : begin_upload(c, digest, &url, err);
		if (url)
			rc = try_once(c, &a, url, &put, err);
		secret_drop(&url); /* it may be a signed one */
	} while (rc == 1);
	attempt_fini(&a);
	return rc;
}

int client_put_manifest(struct client *c, const char *reference, const char *type, const struct buf *manifest,
                        struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("manifests/%s", reference), *header = xasprintf("Content-Type: %s", type);
	struct exchange put = { "PUT", header, manifest->data, manifest->len };
	int rc = exchange(c, path, &put, err);
	return put.status == 400 || put.status == 415 ? MESH_E_UNSUPPORTED : rc;
}
