/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads what has to do with access to a registry: WWW-Authenticate, tokens, authfiles. Pure; bounded. */
#pragma once

#include <stddef.h>

#include "base/core/err.h"

/* Ordered: of several, the last one is used. */
enum challenge_scheme { CHALLENGE_NONE, CHALLENGE_BASIC, CHALLENGE_BEARER };
struct challenge {
	enum challenge_scheme scheme;
	char realm[1024], service[256], scope[512];
};
/* Reads one value of WWW-Authenticate, which may have several challenges. out keeps the best one of all calls. */
void challenge_read(const char *value, size_t n, struct challenge *out);

/* Returns the token in a token server's answer; the caller wipes and frees it. NULL: it has none. */
char *challenge_token(const char *json, size_t n);
/* The same for the identity token, which a client keeps instead of the password. */
char *challenge_identity(const char *json, size_t n);

/*
 * Returns what the body of an answer says about an error, as one line ("toomanyrequests: ..."); the caller frees it. It
 * may be the JSON of a registry or token server, the XML of an object store, or plain text. NULL: nothing.
 */
char *challenge_complaint(const char *body, size_t n);

struct credentials { /* NULL: none */
	char *user, *password;
	char *token; /* identity token; it is exchanged for an access token */
};
/* Reads the only entry of an authfile as image_auth_file writes it. */
[[nodiscard]] int credentials_read(const char *json, size_t n, struct credentials *out, struct mesh_err *err);
void credentials_wipe(struct credentials *c);
