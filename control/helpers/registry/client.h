/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   requests to one repository of a registry: where it is, certificates, credentials, and whether a request that
 *         failed is worth another try.
 * Access: credentials and access tokens go to the registry's own scheme, host and port, and to the token server that an
 *         answer from there names. Other servers, where a redirect or the Location of an upload leads, get at most an
 *         anonymous token of their own.
 * Owner:  struct client and struct attempt; client_fini and attempt_fini wipe their secrets.
 * Blocks: all functions but client_request.
 */
#pragma once

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "control/distribution/challenge.h"

#define CLIENT_TRIES 6

struct client {
	CURLM *multi;   /* has the connections */
	char host[256]; /* as in the image's name */
	char repo[300]; /* "" for a login */
	bool insecure;
	bool pushes;   /* tokens are asked for with the scope pull,push */
	bool plain;    /* insecure, and it does not speak TLS */
	bool reached;  /* it has answered */
	bool withheld; /* it speaks TLS, but its token server does not: that got no credentials */
	struct credentials login;
	enum challenge_scheme scheme; /* of the credentials to send */
	char *token;                  /* access token */
	char *identity;               /* the identity token that a login has brought */
	struct buf ca;
	char *cert, *key;
};

/* A request, from its first try to its last. */
struct attempt {
	struct client *client;
	struct challenge challenge;
	int failed;       /* tries in a row that brought nothing */
	bool logged_in;   /* the credentials have been renewed for it */
	int64_t after_ms; /* pause before the next try */
	int64_t retry_after_ms;
	char why[CURL_ERROR_SIZE];
	/* A redirect has led to another server that wants a token: the next try goes there at once. NULL: it has not. */
	char *elsewhere, *guest_token;
	int guests; /* such servers since the last try at the registry */
};
void attempt_fini(struct attempt *a);

/* ref: a complete name, or "HOST/" for a login. authfile: NULL: no credentials. */
int client_init(struct client *c, const char *ref, bool insecure, const char *authfile,
                struct mesh_err *err) MESH_MUST_CHECK;
void client_fini(struct client *c);

/* Creates a request for path in the repository ("manifests/latest"). The caller sets what becomes of the answer. */
CURL *client_request(struct client *c, struct attempt *a, const char *path);
/*
 * Judges a request that has ended. 0: the answer is good. 1: the caller shall try again after a->after_ms. Negative: it
 * has failed; err has the cause, or no text if the registry does not have what was asked for.
 */
int client_judge(struct attempt *a, CURL *curl, CURLcode rc, struct mesh_err *err) MESH_MUST_CHECK;

/* Gets a document of at most max bytes. header: a line such as "Accept: ...", or NULL. type: its media type, or NULL. */
int client_get(struct client *c, const char *path, const char *header, size_t max, struct buf *out, char type[96],
               struct mesh_err *err) MESH_MUST_CHECK;
/* Asks for the digest of a document with HEAD. digest is "" if the registry does not tell it that way. */
int client_head(struct client *c, const char *path, const char *accept, char digest[72],
                struct mesh_err *err) MESH_MUST_CHECK;
/* Uploads a blob, unless the repository has it. */
int client_put_blob(struct client *c, const char *digest, const void *data, size_t n,
                    struct mesh_err *err) MESH_MUST_CHECK;
/* reference: a tag or a digest. MESH_E_UNSUPPORTED: the registry may take the manifest in another format. */
int client_put_manifest(struct client *c, const char *reference, const char *type, const struct buf *manifest,
                        struct mesh_err *err) MESH_MUST_CHECK;
