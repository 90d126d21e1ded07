/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   certificates of users: the secrets that the label mesh.http.certificate names. Pure.
 * Errors: MESH_E_INVALID, with a text that names the secret.
 */
#pragma once

#include "control/features/door/x509/bundle.h"
#include "control/manager/store/store.h"

/* The first secret has a certificate. The second, which may be NULL, has the rest of the chain and key. */
struct own_secrets {
	const struct md_secret *v[2];
};

/* Finds the secrets with these names, as own_secret_named does. labels are those of the service. */
[[nodiscard]] int own_find(const struct store *s, const struct str_map *labels, const struct str_list *names,
                           struct own_secrets *out, struct mesh_err *err);
/* The caller calls bundle_fini, also after a failure. */
[[nodiscard]] int own_read(const struct own_secrets *secrets, struct bundle *out, struct mesh_err *err);
/* Fails unless the certificate is one for this host. */
[[nodiscard]] int own_covers(const struct own_secrets *secrets, const struct bundle *b, const char *host,
                             struct mesh_err *err);

/* Does a label of the service name the secret with this id? */
bool own_is_used(const struct store *s, const struct md_service *service, const char *secret);
/*
 * Admits a spec's own certificate. One that has expired is refused only if the request brings it, so that the service can
 * still be scaled and updated. old is NULL for a new service. warnings may be NULL.
 */
[[nodiscard]] int own_admit(const struct store *s, const struct md_service_spec *spec, const struct md_service *old,
                            int64_t now, struct str_list *warnings, struct mesh_err *err);
/* Returns the secret that a label of a service names: that of its stack, or else the one with this very name, or NULL. */
const struct md_secret *own_secret_named(const struct store *s, const struct str_map *labels, const char *name);
