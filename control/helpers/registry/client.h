/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   requests to one repository of a registry: where it is, certificates, credentials, and whether a request that
 *         failed is worth another try.
 * Access: credentials and access tokens go to the registry's own scheme, host and port, and to the token server that an
 *         answer from there names. Other servers, where a redirect or the Location of an upload leads, get at most an
 *         anonymous token of their own. Mirrors get no credentials either.
 * Owner:  struct client and struct attempt; client_fini and attempt_fini wipe their secrets.
 * Blocks: all functions but client_request.
 */
#pragma once

#include <curl/curl.h>
#include <errno.h>
#include <stdint.h>

#include "base/core/buf.h"
#include "control/distribution/challenge.h"
#include "control/helpers/registry/transport.h"

#define CLIENT_MIRRORS 8
#define CLIENT_GUESTS 3
#define CLIENT_MISSING (-ENODATA) /* the registry answers 404 */

struct mirror {
	const char *url; /* "https://HOST[:PORT][/PATH]", or with http */
	bool insecure;
};
struct client_config {
	const char *authfile; /* NULL: no credentials */
	bool insecure;
	struct mirror mirrors[CLIENT_MIRRORS]; /* are asked in this order, before the registry */
	size_t n_mirrors;
};

struct client {
	CURLM *multi; /* has the connections */
	const struct client_config *config;
	char registry[256]; /* as in the image's name */
	char repo[300];     /* "" for a login */
	bool pushes;        /* tokens are asked for with the scope pull,push */
	struct credentials login;
	struct trust trust[CLIENT_MIRRORS + 1]; /* for each mirror, and then the registry */
	size_t passed;                          /* mirrors that have failed */
	char mirror_failed[300];                /* why the last of them has */
	/* The rest describes the server that is being asked: a mirror, or the registry. */
	char host[256];
	const char *prefix; /* of its paths, before "/v2/" */
	bool insecure;
	bool plain;                   /* insecure, and it does not speak TLS */
	bool reached;                 /* it has answered */
	bool withheld;                /* it speaks TLS, but its token server does not: that got no credentials */
	enum challenge_scheme scheme; /* of the credentials to send */
	char *token;                  /* access token */
	char *identity;               /* the identity token that a login has brought */
	struct {
		char *origin, *token;
	} guests[CLIENT_GUESTS]; /* anonymous tokens of servers that it redirects to, newest first */
};

/* A request, from its first try to its last. */
struct attempt {
	struct client *client;
	bool layer;            /* it moves a layer: others have been moved already, so longer pauses pay */
	bool verified;         /* the caller compares the answer with a digest, so it may come by plain HTTP */
	int failed;            /* tries in a row that brought nothing */
	int64_t paused_ms;     /* between those */
	bool logged_in;        /* the credentials have been renewed for it */
	int64_t after_ms;      /* pause before the next try */
	struct mesh_err cause; /* of that pause */
	char *elsewhere;       /* URL of the next try, where a redirect has led; NULL: the registry's */
	int redirects;         /* since the last try at the registry */
	int guests;            /* anonymous tokens that were fetched since then */
	/* of the last try */
	bool had_password;
	const char *proxy; /* the variable that has named its proxy; NULL: none */
	struct challenge challenge;
	int64_t retry_after_s;
	struct buf refusal; /* the beginning of the body, if the status is no success */
	char why[CURL_ERROR_SIZE];
};
void attempt_fini(struct attempt *a);
/* For a write callback: keeps a piece of an answer whose status is no success. */
void attempt_add_refusal(struct attempt *a, const char *p, size_t n);
/* Returns a line of progress about the pause before the next try; the caller frees. NULL: it is too short for one. */
char *attempt_pause_text(const struct attempt *a);

/* ref: a complete name, or "HOST/" for a login. config is borrowed. No other function reads a file. */
[[nodiscard]] int client_init(struct client *c, const char *ref, const struct client_config *config,
                              struct mesh_err *err);
void client_fini(struct client *c);
/*
 * If a mirror has failed with err, clears err and turns to the next mirror or to the registry. False: the registry
 * itself has failed. No request may be running.
 */
bool client_leave_mirror(struct client *c, struct mesh_err *err);

/* Creates a request for path in the repository ("manifests/latest"). The caller sets what becomes of the answer. */
CURL *client_request(struct client *c, struct attempt *a, const char *path);
/*
 * Assesses a request that has ended. 0: the answer is good. 1: the caller shall try again after a->after_ms. Negative: it
 * has failed, and err has the cause. CLIENT_MISSING: the registry does not have what was asked for; err has its words, if any.
 * MESH_E_NOT_FOUND: it cannot be reached. MESH_E_EXHAUSTED: it limits the requests.
 */
[[nodiscard]] int client_assess(struct attempt *a, CURL *curl, CURLcode rc, struct mesh_err *err);

/* Gets a document of at most max bytes. header: a line such as "Accept: ...", or NULL. type: its media type, or NULL. */
[[nodiscard]] int client_get(struct client *c, const char *path, const char *header, size_t max, struct buf *out,
                             char type[96], struct mesh_err *err);
/*
 * Asks for the digest of a document with HEAD. If the registry does not tell it that way, digest is "", and the document
 * is got as with client_get.
 */
[[nodiscard]] int client_head(struct client *c, const char *path, const char *header, size_t max, struct buf *out,
                              char type[96], char digest[72], struct mesh_err *err);
/* Uploads a blob, unless the repository has it. */
[[nodiscard]] int client_put_blob(struct client *c, const char *digest, const void *data, size_t n,
                                  struct mesh_err *err);
/* reference: a tag or a digest. MESH_E_UNSUPPORTED: the registry may take the manifest in another format. */
[[nodiscard]] int client_put_manifest(struct client *c, const char *reference, const char *type,
                                      const struct buf *manifest, struct mesh_err *err);
