/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what Traefik knows: its static configuration, and the routers, middlewares and services of labels and files.
 * Keys:  settings are flat mappings of texts. Keys have dots and are in lower case, and lists have commas.
 * Owner: all is in the arena, except items.
 */
#pragma once

#include "base/core/map.h"
#include "cli/traefik/traefik.h"
#include "cli/traefik/words.h"

/* A router, middleware, service or set of TLS options. */
struct traefik_item {
	const char *kind, *name; /* "http.routers", "shop" */
	struct cv *keys;
	const char *owner;  /* the name of the service that has the labels; NULL: it is from a file */
	struct cv *service; /* that service */
	bool own;           /* it is in the stack that is converted */
};

struct traefik_setup {
	const struct traefik_input *in;
	struct arena *a;
	struct str_list *lost, *notes;
	const struct cv *proxy, *proxy_stack; /* Traefik's own service; NULL: it is not known */
	struct cv *statics;                   /* NULL: they are not known */
	const char *blind;                    /* why any route may have a protection that is not known; or NULL */
	struct VEC(struct traefik_item *) items;
};

#define TRAEFIK_ITEMS_MAX 8192

/* Fills all but the first four members. It stops adding items above TRAEFIK_ITEMS_MAX. */
void traefik_setup_read(struct traefik_setup *s);
/* What "name" or "name@provider" means to from. NULL: *why says what is wrong. */
const struct traefik_item *traefik_find(const struct traefik_setup *s, const char *kind, const char *name,
                                        const struct traefik_item *from, const char **why);
