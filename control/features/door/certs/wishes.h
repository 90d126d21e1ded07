/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which names need a certificate, and from where, by the labels of all services. Pure. */
#pragma once

#include "control/features/door/certs/own.h"
#include "control/model/routes/certificate.h"

struct wish {
	enum md_cert_source source;
	bool by_label;          /* A label has chosen the source. */
	struct own_secrets own; /* This is valid with MD_CERT_SECRET, unless error is set. */
	char *error;            /* This says why the secrets were not found. */
};

/*
 * Fills out: host -> struct wish, in the order in which the services were created. Of the services of one name, the
 * first that has a label about it decides. directory is NULL if ACME is off.
 */
void wishes_gather(const struct store *s, const char *directory, struct map *out);
void wishes_fini(struct map *wishes);

/* Is host the domain, or a name below it? */
bool wishes_is_within(const char *host, const char *domain);
/* Can a public authority sign the name? Not if it is reserved, or of a kind that only private networks use. */
bool wishes_is_public(const char *host);
