/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   how a request reaches a server: which certificates are trusted, and whether a proxy is on the way.
 * Source: the files and variables that Docker's engine reads for this.
 */
#pragma once

#include <curl/curl.h>

#include "base/core/buf.h"

struct trust {
	char *bundle;         /* the system's file of root certificates; NULL: it has none */
	struct buf roots;     /* all certificates that are trusted, those of bundle included */
	struct buf cert, key; /* the client's; empty: none */
};
/* Reads the files, so it comes before transport_confine. host: a registry, with its port if its name has one. */
void trust_init(struct trust *t, const char *host);
void trust_fini(struct trust *t);
void trust_apply(const struct trust *t, CURL *h);

/* Leaves the process only what libcurl and name lookups need. Of its variables, those for proxies stay. */
void transport_confine(void);
/* Returns an ending for the message of that failure if it may be because the process does not count as root, or "". */
const char *transport_hint(CURLcode code);

/* Sets the proxy for a request to url. Returns the name of the variable that names it; NULL: there is none. */
const char *proxy_apply(CURL *h, const char *url);

/* Returns "scheme://host:port"; the caller frees. NULL: url is none. */
char *origin_of(const char *url);
bool same_origin(const char *a, const char *b);
