/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/client.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>

#include "base/fs.h"
#include "base/net/http.h"
#include "base/mem.h"
#include "base/version.h"

#define MAX_ANSWER (1u << 20)
#define MAX_PAUSE_MS 30000
#define MAX_GUESTS 3
#define CONNECT_S 30L
#define STALLED_S 30L
#define STORING_S 300L /* a registry answers an upload when it has checked and stored all of it */

/* ---- where it is ------------------------------------------------------------------------------ */

/* Certificates for one registry, where docker and podman look for them: *.crt, and a client's *.cert with its *.key. */
static void read_certificates(struct client *c, const char *top)
{
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s/%s", top, c->host);
	DIR *d = opendir(path);
	for (struct dirent *e; d && (e = readdir(d));) {
		const char *end = strrchr(e->d_name, '.');
		snprintf(path, sizeof(path), "%s/%s/%s", top, c->host, e->d_name);
		if (streq(end, ".crt")) {
			(void)!fs_read(path, MAX_ANSWER, &c->ca, NULL); /* without it, the connection fails */
			buf_puts(&c->ca, "\n");
		} else if (streq(end, ".cert") && !c->cert) {
			c->cert = xstrdup(path);
			c->key = xasprintf("%.*s.key", (int)(strlen(path) - 5), path);
		}
	}
	if (d)
		closedir(d);
}

int client_init(struct client *c, const char *ref, bool insecure, const char *authfile, struct mesh_err *err)
{
	size_t host = strcspn(ref, "/");
	const char *repo = ref + host + (ref[host] == '/');
	size_t n = strcspn(repo, ":@");
	if (!host || host >= sizeof(c->host) || n >= sizeof(c->repo))
		return mesh_fail(err, MESH_E_INVALID, "invalid reference format: '%s'", ref);
	snprintf(c->host, sizeof(c->host), "%.*s", (int)host, ref);
	snprintf(c->repo, sizeof(c->repo), "%.*s", (int)n, repo);
	c->insecure = insecure;
	c->multi = curl_multi_init();
	if (!c->multi)
		abort(); /* out of memory */
	curl_multi_setopt(c->multi, CURLMOPT_PIPELINING, (long)CURLPIPE_NOTHING);
	read_certificates(c, "/etc/docker/certs.d");
	read_certificates(c, "/etc/containers/certs.d");
	if (!authfile)
		return 0;
	struct buf b = { 0 };
	int rc = fs_read(authfile, MAX_ANSWER, &b, err);
	if (!rc)
		rc = credentials_read((char *)b.data, b.len, &c->login, err);
	if (b.data)
		mesh_wipe(b.data, b.len);
	buf_fini(&b);
	return rc;
}

static void secret_drop(char **text)
{
	if (*text)
		mesh_wipe(*text, strlen(*text));
	free(TAKE(*text));
}

static void drop_token(struct client *c)
{
	secret_drop(&c->token);
	secret_drop(&c->identity);
}

void attempt_fini(struct attempt *a)
{
	secret_drop(&a->elsewhere); /* the URL may be a signed one */
	secret_drop(&a->guest_token);
	a->guests = 0;
}

void client_fini(struct client *c)
{
	curl_multi_cleanup(c->multi);
	credentials_wipe(&c->login);
	drop_token(c);
	buf_fini(&c->ca);
	free(c->cert);
	free(c->key);
}

/* ---- requests --------------------------------------------------------------------------------- */

static size_t on_header(char *line, size_t one, size_t n, void *arg)
{
	static const char ask[] = "www-authenticate:", later[] = "retry-after:";
	struct attempt *a = arg;
	(void)one;
	if (n > 5 && !strncmp(line, "HTTP/", 5)) { /* the next answer in a chain of redirects */
		a->client->reached = true;
		a->challenge = (struct challenge){ 0 };
	} else if (n > sizeof(ask) && !strncasecmp(line, ask, sizeof(ask) - 1)) {
		challenge_read(line + sizeof(ask) - 1, n - sizeof(ask) + 1, &a->challenge);
	} else if (n > sizeof(later) && !strncasecmp(line, later, sizeof(later) - 1)) {
		long s = atol(line + sizeof(later) - 1); /* libcurl ends the line with a NUL */
		a->retry_after_ms = s < 0 ? 0 : s > MAX_PAUSE_MS / 1000 ? MAX_PAUSE_MS : s * 1000;
	}
	return n;
}

static bool loopback(const char *host)
{
	return !strncmp(host, "127.", 4) || !strncmp(host, "localhost", 9) || !strncmp(host, "[::1]", 5);
}

static CURL *request(struct client *c, struct attempt *a, const char *url)
{
	/* Credentials never leave by plain HTTP, unless the registry is an insecure one. */
	const char *protocols = c->insecure ? "http,https" : "https", *roots = getenv("SSL_CERT_FILE");
	CURL *h = curl_easy_init();
	if (!h)
		abort(); /* out of memory */
	a->client = c;
	a->challenge = (struct challenge){ 0 };
	a->retry_after_ms = 0;
	*a->why = '\0';
	curl_easy_setopt(h, CURLOPT_URL, url);
	curl_easy_setopt(h, CURLOPT_PRIVATE, a);
	curl_easy_setopt(h, CURLOPT_ERRORBUFFER, a->why);
	curl_easy_setopt(h, CURLOPT_HEADERFUNCTION, on_header);
	curl_easy_setopt(h, CURLOPT_HEADERDATA, a);
	CLEAN_FREE char *agent = xasprintf("mesh/%s", mesh_version); /* curl copies it */
	curl_easy_setopt(h, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
	curl_easy_setopt(h, CURLOPT_USERAGENT, agent);
	curl_easy_setopt(h, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, protocols);
	curl_easy_setopt(h, CURLOPT_REDIR_PROTOCOLS_STR, protocols);
	curl_easy_setopt(h, CURLOPT_FOLLOWLOCATION, 1L);
	curl_easy_setopt(h, CURLOPT_MAXREDIRS, 5L);
	curl_easy_setopt(h, CURLOPT_CONNECTTIMEOUT, c->insecure && !c->plain ? 5L : CONNECT_S);
	curl_easy_setopt(h, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME, STALLED_S);
	if (loopback(c->host))
		curl_easy_setopt(h, CURLOPT_NOPROXY, "*");
	if (c->insecure) {
		curl_easy_setopt(h, CURLOPT_SSL_VERIFYPEER, 0L);
		curl_easy_setopt(h, CURLOPT_SSL_VERIFYHOST, 0L);
	}
	if (roots)
		curl_easy_setopt(h, CURLOPT_CAINFO, roots);
	if (c->ca.len) { /* in addition to the system's */
		struct curl_blob ca = { c->ca.data, c->ca.len, CURL_BLOB_COPY };
		curl_easy_setopt(h, CURLOPT_CAPATH, "/etc/ssl/certs");
		curl_easy_setopt(h, CURLOPT_CAINFO_BLOB, &ca);
	}
	if (c->cert) {
		curl_easy_setopt(h, CURLOPT_SSLCERT, c->cert);
		curl_easy_setopt(h, CURLOPT_SSLKEY, c->key);
	}
	return h;
}

/* libcurl sends credentials only to the scheme, host and port of the request's URL, not to others that it is redirected to. */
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
	return xasprintf("%s://%s/v2/%s%s%s", c->plain ? "http" : "https", host, c->repo, *c->repo ? "/" : "", path);
}

/* Returns "scheme://host:port"; the caller frees. NULL: url is none. */
static char *origin_of(const char *url)
{
	char *scheme = NULL, *host = NULL, *port = NULL, *origin = NULL;
	CURLU *u = curl_url();
	if (u && url && !curl_url_set(u, CURLUPART_URL, url, 0) && !curl_url_get(u, CURLUPART_SCHEME, &scheme, 0) &&
	    !curl_url_get(u, CURLUPART_HOST, &host, 0) && !curl_url_get(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT))
		origin = xasprintf("%s://%s:%s", scheme, host, port);
	curl_free(scheme);
	curl_free(host);
	curl_free(port);
	curl_url_cleanup(u);
	return origin;
}

static bool same_origin(const char *a, const char *b)
{
	CLEAN_FREE char *x = origin_of(a), *y = origin_of(b);
	return x && y && !strcasecmp(x, y);
}

static bool is_registry(const struct client *c, const char *url)
{
	CLEAN_FREE char *own = url_of(c, "");
	return same_origin(own, url);
}

/* The registry's credentials go only with a request to its own origin. */
static CURL *request_with_access(struct client *c, struct attempt *a, const char *url)
{
	CURL *h = request(c, a, a->elsewhere ? a->elsewhere : url);
	if (a->elsewhere)
		send_token(h, a->guest_token);
	else if (c->scheme == CHALLENGE_BEARER && is_registry(c, url))
		send_token(h, c->token);
	else if (c->scheme == CHALLENGE_BASIC && is_registry(c, url))
		send_password(h, &c->login);
	return h;
}

CURL *client_request(struct client *c, struct attempt *a, const char *path)
{
	CLEAN_FREE char *url = url_of(c, path);
	return request_with_access(c, a, url);
}

struct sink {
	struct buf *to;
	size_t max;
	bool full;
};

static size_t on_body(char *p, size_t one, size_t n, void *arg)
{
	struct sink *s = arg;
	(void)one;
	s->full = n > s->max - s->to->len;
	if (!s->full)
		buf_put(s->to, p, n);
	return s->full ? 0 : n;
}

static void sink_set(CURL *h, struct sink *to)
{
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

/* ---- access ----------------------------------------------------------------------------------- */

static int refused(const struct client *c, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_UNAUTHORIZED, "unauthorized: authentication required%s",
	                 c->withheld
	                         ? " (the registry speaks TLS, but names a token server with plain HTTP, which gets no "
	                           "credentials: let it name an https URL)"
	                         : "");
}

struct token_request {
	const struct challenge *challenge;
	const struct credentials *login;
	const char *scope;      /* "": a login */
	char *token, *identity; /* out; the caller wipes and frees them */
};
static const struct credentials anonymous;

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

/* Gets an access token from the server that the challenge names. */
static int fetch_token(struct client *c, struct token_request *t, struct mesh_err *err)
{
	const char *realm = t->challenge->realm;
	struct attempt a = { 0 };
	struct buf query = { 0 }, answer = { 0 };
	struct sink sink = { &answer, MAX_ANSWER, false };
	long status = 0;
	token_query(t, &query);
	CLEAN_FREE char *url = t->login->token
	                               ? xstrdup(realm)
	                               : xasprintf("%s%c%s", realm, strchr(realm, '?') ? '&' : '?', buf_str(&query));
	CURL *h = request(c, &a, url);
	if (t->login->token) {
		curl_easy_setopt(h, CURLOPT_FOLLOWLOCATION, 0L); /* the body has a secret */
		curl_easy_setopt(h, CURLOPT_COPYPOSTFIELDS, buf_str(&query));
	} else {
		send_password(h, t->login);
	}
	sink_set(h, &sink);
	CURLcode rc = curl_easy_perform(h); /* on a connection of its own: layers may be on their way */
	curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &status);
	curl_easy_cleanup(h);
	if (!rc && status == 200) {
		t->token = challenge_token((char *)answer.data, answer.len);
		t->identity = challenge_identity((char *)answer.data, answer.len);
	}
	if (query.data)
		mesh_wipe(query.data, query.len);
	if (answer.data)
		mesh_wipe(answer.data, answer.len);
	buf_fini(&query);
	buf_fini(&answer);
	if (t->token)
		return 0;
	if (rc || status >= 500 || status == 200)
		return mesh_fail(err, MESH_E_NOT_FOUND, "the token server of registry %s: %s", c->host,
		                 rc              ? *a.why ? a.why : curl_easy_strerror(rc)
		                              : status == 200 ? "its answer has no token"
		                                 : "it fails");
	return refused(c, err);
}

static char *scope_of(const struct client *c)
{
	return *c->repo ? xasprintf("repository:%s:pull%s", c->repo, c->pushes ? ",push" : "") : xstrdup("");
}

static int log_in(struct client *c, const struct challenge *ch, struct mesh_err *err)
{
	bool tried = c->scheme == CHALLENGE_BASIC;
	c->scheme = ch->scheme;
	if (ch->scheme != CHALLENGE_BEARER)
		return ch->scheme == CHALLENGE_BASIC && c->login.user && !tried ? 0 : refused(c, err);
	c->withheld = (c->login.user || c->login.token) && !c->plain && strncasecmp(ch->realm, "https://", 8);
	if (c->withheld && !*c->repo) /* a login without credentials would prove nothing */
		return refused(c, err);
	CLEAN_FREE char *scope = scope_of(c);
	struct token_request t = { ch, c->withheld ? &anonymous : &c->login, scope };
	int rc = fetch_token(c, &t, err);
	drop_token(c);
	c->token = t.token;
	c->identity = t.identity;
	return rc;
}

/* url, where a redirect has led to, refuses the request. 1: it may take an anonymous token, which the attempt has now. */
static int enter_as_guest(struct attempt *a, const char *url, long status, struct mesh_err *err)
{
	struct client *c = a->client;
	CLEAN_FREE char *origin = origin_of(url),
			*scope = *a->challenge.scope ? xstrdup(a->challenge.scope) : scope_of(c);
	struct token_request t = { &a->challenge, &anonymous, scope };
	bool may = status == 401 && a->challenge.scheme == CHALLENGE_BEARER && *c->repo && a->guests++ < MAX_GUESTS &&
	           !same_origin(a->elsewhere, url);
	int rc = may ? fetch_token(c, &t, err) : MESH_E_UNAUTHORIZED;
	secret_drop(&t.identity);
	if (rc == MESH_E_UNAUTHORIZED)
		return mesh_fail(
			err, rc,
			"unauthorized: authentication required by %s, to which registry %s redirects; it does not get "
			"the registry's credentials",
			origin ? origin : "a server", c->host);
	if (rc)
		return rc;
	secret_drop(&a->elsewhere);
	secret_drop(&a->guest_token);
	a->elsewhere = xstrdup(url);
	a->guest_token = t.token;
	return 1;
}

/* ---- what follows ----------------------------------------------------------------------------- */

static int again(struct attempt *a)
{
	a->after_ms = a->failed ? 250LL << (a->failed < 7 ? a->failed : 7) : 100;
	a->after_ms = a->after_ms > a->retry_after_ms ? a->after_ms : a->retry_after_ms;
	a->failed++;
	attempt_fini(a); /* the registry may lead to another place next time */
	return 1;
}

static int unreachable(struct attempt *a, CURL *h, CURLcode rc, struct mesh_err *err)
{
	long number = 0;
	char os[64] = "";
	curl_easy_getinfo(h, CURLINFO_OS_ERRNO, &number);
	if (rc == CURLE_COULDNT_CONNECT && number)
		snprintf(os, sizeof(os), "%s", strerror((int)number));
	if (*os)
		*os = (char)(*os | 0x20); /* in the middle of a sentence */
	const char *hint = strstr(a->why, "wrong version number")
	                           ? "; if it speaks plain HTTP, name it in /etc/mesh/insecure-registries"
	                           : "";
	return mesh_fail(err, MESH_E_NOT_FOUND, "registry %s: %s%s", a->client->host,
	                 *os       ? os
	                 : *a->why ? a->why
	                           : curl_easy_strerror(rc),
	                 hint);
}

int client_judge(struct attempt *a, CURL *h, CURLcode rc, struct mesh_err *err)
{
	struct client *c = a->client;
	long status = 0;
	a->after_ms = 0;
	curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &status);
	if (rc && c->insecure && !c->plain && !c->reached) {
		c->plain = true;
		return 1;
	}
	if (rc == CURLE_WRITE_ERROR || rc == CURLE_UNSUPPORTED_PROTOCOL || rc == CURLE_TOO_MANY_REDIRECTS)
		return unreachable(a, h, rc, err);
	if (rc)
		return c->reached && a->failed < CLIENT_TRIES ? again(a) : unreachable(a, h, rc, err);
	if (status / 100 == 2)
		return 0;
	const char *url = NULL;
	curl_easy_getinfo(h, CURLINFO_EFFECTIVE_URL, &url);
	if ((status == 401 || status == 403) && !is_registry(c, url))
		return enter_as_guest(a, url, status, err);
	if (status == 401 && !a->logged_in) {
		attempt_fini(a);
		a->logged_in = true; /* a token may also have run out */
		int no = log_in(c, &a->challenge, err);
		return no ? no : 1;
	}
	if (status == 401 || status == 403)
		return refused(c, err);
	if ((status == 429 || status >= 500) && a->failed < CLIENT_TRIES)
		return again(a);
	return status == 404 ? MESH_E_NOT_FOUND
	                     : mesh_fail(err, MESH_E_NOT_FOUND, "registry %s: HTTP status %ld", c->host, status);
}

static void pause_ms(int64_t ms)
{
	struct timespec t = { ms / 1000, ms % 1000 * 1000000 };
	(void)nanosleep(&t, NULL); /* a signal may shorten the pause */
}

static void add_complaint(const struct buf *answer, struct mesh_err *err)
{
	CLEAN_FREE char *said = challenge_complaint((char *)answer->data, answer->len);
	size_t n = strlen(err->msg);
	if (said)
		snprintf(err->msg + n, sizeof(err->msg) - n, ": %s", said);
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
	if (!strncmp(v, "sha256:", 7) && strspn(v + 7, "0123456789abcdef") == 64 && !v[71])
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
	curl_easy_setopt(h, CURLOPT_POSTREDIR, (long)CURL_REDIR_POST_ALL);
	curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME, x->size ? STORING_S : STALLED_S);
}

/* Makes one try, and returns as client_judge does. */
static int try_once(struct client *c, struct attempt *a, const char *url, struct exchange *x, struct mesh_err *err)
{
	struct curl_slist *headers = x->header ? curl_slist_append(NULL, x->header) : NULL;
	struct buf unwanted = { 0 };
	struct sink sink = { x->answer ? x->answer : &unwanted, x->answer ? x->max : MAX_ANSWER, false };
	bool head = streq(x->method, "HEAD");
	buf_clear(sink.to);
	CURL *h = request_with_access(c, a, url);
	curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(h, CURLOPT_NOBODY, (long)head);
	if (x->body)
		set_body(h, x);
	sink_set(h, &sink);
	CURLcode code = perform(c, h);
	curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &x->status);
	int rc = 0;
	if (sink.full)
		rc = mesh_fail(err, MESH_E_INVALID, "registry %s: its answer is larger than %zu bytes", c->host,
		               sink.max);
	else if (x->body && x->status == 404)
		rc = mesh_fail(err, MESH_E_NOT_FOUND, "registry %s: HTTP status 404", c->host);
	else if (!head || (x->status != 405 && x->status != 501)) /* not every registry knows HEAD */
		rc = client_judge(a, h, code, err);
	if (rc == MESH_E_NOT_FOUND && !code && err && *err->msg)
		add_complaint(sink.to, err);
	if (!rc && x->status / 100 == 2)
		read_headers(h, x);
	curl_easy_cleanup(h);
	curl_slist_free_all(headers);
	buf_fini(&unwanted);
	return rc;
}

static int exchange(struct client *c, const char *path, struct exchange *x, struct mesh_err *err)
{
	struct attempt a = { 0 };
	int rc;
	do {
		CLEAN_FREE char *url = url_of(c, path); /* a try may change the scheme */
		pause_ms(a.after_ms);
		rc = try_once(c, &a, url, x, err);
	} while (rc == 1);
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

int client_head(struct client *c, const char *path, const char *accept, char digest[72], struct mesh_err *err)
{
	struct exchange x = { "HEAD", accept };
	int rc = exchange(c, path, &x, err);
	strcpy(digest, x.digest);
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
	struct attempt a = { 0 };
	int rc;
	do {
		char *url = xstrdup(a.elsewhere);
		pause_ms(a.after_ms);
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
