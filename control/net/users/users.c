/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/users/users.h"

#include <ctype.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/net/ca.h"
#include "control/net/issue.h"
#include "control/net/x509.h"

#define USERS_MAX 1000
#define DASHBOARD_NS (365 * 24 * 3600 * NS_PER_SEC)
#define VALID_MIN_NS NS_PER_SEC
#define VALID_MAX_NS (10 * 366 * 24 * 3600 * NS_PER_SEC)

static int check_request(const struct user_request *r, struct mesh_err *err)
{
	size_t n = strlen(r->name);
	bool ok = n && n <= USER_NAME_MAX && isalnum((unsigned char)*r->name);
	for (const char *p = r->name; ok && *p; p++)
		ok = isalnum((unsigned char)*p) || strchr("._-@+", *p);
	if (!ok)
		return mesh_fail(err, MESH_E_INVALID,
		                 "'%.80s' is no name for a user: 1 to %d letters, digits and . _ - @ +, a letter or "
		                 "digit first",
		                 r->name, USER_NAME_MAX);
	if (r->valid_ns && (r->valid_ns < VALID_MIN_NS || r->valid_ns > VALID_MAX_NS))
		return mesh_fail(err, MESH_E_INVALID, "a certificate must be valid for 1 second to 10 years");
	return 0;
}

static int sign_key(const struct md_cluster *c, const struct bytes *key, const struct issue *what, struct bytes *cert,
                    struct mesh_err *err)
{
	ecc_key pub;
	crypto_init();
	int rc = wc_ecc_init(&pub);
	if (rc)
		return crypto_fail(err, rc, "public key");
	if (crypto_public_load(&pub, key->p, key->n, NULL))
		rc = mesh_fail(err, MESH_E_INVALID, "the public key is not one of the curve P-256");
	else
		rc = issue_sign(&c->root_cert, &c->root_key, &pub, what, cert, err);
	wc_ecc_free(&pub);
	crypto_trim();
	return rc;
}

static int sign(const struct md_cluster *c, const struct md_user *p, int64_t now_ns, struct bytes *cert,
                struct mesh_err *err)
{
	const struct issue what = { .cluster = c->meta.id,
		                    .role = "mesh-person",
		                    .name = p->name,
		                    .usage = "clientAuth",
		                    .not_before = now_ns - CA_EARLY_NS,
		                    .not_after = p->expires_at };
	return sign_key(c, &p->key, &what, cert, err);
}

int users_dashboard_cert(const struct md_cluster *c, const struct bytes *key, const struct str_list *names,
                         int64_t now_ns, char **pem, struct mesh_err *err)
{
	const struct issue what = { .cluster = c->meta.id,
		                    .role = "mesh-dashboard",
		                    .name = "mesh-dashboard",
		                    .usage = "serverAuth",
		                    .names = *names,
		                    .not_before = now_ns - CA_EARLY_NS,
		                    .not_after = now_ns + DASHBOARD_NS };
	struct bytes cert = { 0 };
	int rc = names->n ? sign_key(c, key, &what, &cert, err) : mesh_fail(err, MESH_E_INVALID, "Names is empty");
	if (!rc)
		*pem = ca_pem_of(&cert);
	bytes_set(&cert, NULL, 0);
	return rc;
}

int users_add(struct md_cluster *c, const struct user_request *r, int64_t now_ns, struct bytes *cert,
              int64_t *expires_at, struct mesh_err *err)
{
	int rc = check_request(r, err);
	if (rc)
		return rc;
	struct md_user *p = md_cluster_user(c, r->name);
	if (!p && c->users.n >= USERS_MAX)
		return mesh_fail(err, MESH_E_EXHAUSTED, "there are %d users already", USERS_MAX);
	if (!p) {
		p = LIST_ADD(&c->users);
		p->created_at = now_ns;
		str_set(&p->name, r->name);
	}
	p->read_only = r->read_only;
	p->old_root = false;
	p->expires_at = (now_ns + (r->valid_ns ? r->valid_ns : USER_DEFAULT_NS)) / NS_PER_SEC * NS_PER_SEC;
	*expires_at = p->expires_at;
	bytes_set(&p->key, r->key->p, r->key->n);
	rc = sign(c, p, now_ns, cert, err);
	struct x509_info info;
	if (!rc)
		rc = x509_parse(cert->p, cert->n, &info, err);
	if (!rc) /* as the certificate has it: the request may have encoded it in another way */
		bytes_set(&p->key, info.spki.p, info.spki.n);
	return rc;
}

bool users_remove(struct md_cluster *c, const char *name)
{
	struct md_user *p = md_cluster_user(c, name);
	if (!p)
		return false;
	sch_clear(&md_user_schema, p);
	memmove(p, p + 1, (size_t)(c->users.v + c->users.n - (p + 1)) * sizeof(*p));
	c->users.n--;
	return true;
}

int users_find(const struct md_cluster *c, const struct bytes *key, const char *name, int64_t now_ns,
               const struct md_user **out, struct mesh_err *err)
{
	char when[CLOCK_TEXT_MAX];
	LIST_EACH(&c->users, const struct md_user, p) {
		if (!bytes_equal(&p->key, key))
			continue;
		if (p->old_root && !c->root_rotation_in_progress && now_ns < p->expires_at)
			break; /* the rotation ended by a clock that was ahead */
		if (now_ns >= p->expires_at)
			return mesh_fail(err, MESH_E_FORBIDDEN, "the certificate of user %s expired at %s", p->name,
			                 clock_format(p->expires_at, when));
		*out = p;
		return 0;
	}
	if (*name)
		return mesh_fail(err, MESH_E_FORBIDDEN, "the certificate of user %s is not valid any more", name);
	return mesh_fail(err, MESH_E_FORBIDDEN, "the certificate is not one of a user (meshctl user add)");
}
