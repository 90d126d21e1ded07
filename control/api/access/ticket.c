/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/access/ticket.h"

#include "base/text/base64.h"
#include "base/core/mem.h"
#include "base/core/sha256.h"
#include "base/text/url.h"
#include "control/model/objects/cluster.h"

#define TEXT_MAX 1024

#define T ticket
static SCHEMA(SF(1, STR, "dashboard", dashboard, 0),
              SF(2, STR, "user", user, 0),
              SF(3, BOOL, "read_only", read_only, 0),
              SF(4, I64, "made_at", made_at, 0),
              SF(5, U64, "nonce", nonce, 0));
#undef T

void ticket_clear(struct ticket *t)
{
	sch_clear(&ticket_schema, t);
}

/* "FIELDS.SIGNATURE". The signature covers the user's key and rights, so a new certificate ends the old one's tickets. */
static char *signed_text(const struct md_cluster *c, const char *fields, const struct md_user *user)
{
	static const char purpose[] = "tickets of dashboards";
	uint8_t key[SHA256_BYTES], mac[SHA256_BYTES];
	struct buf covered = { 0 };
	buf_printf(&covered, "%s.%d", fields, user && user->read_only);
	if (user)
		buf_put(&covered, user->key.p, user->key.n);
	sha256_hmac(c->root_key.p, c->root_key.n, purpose, strlen(purpose), key);
	sha256_hmac(key, sizeof(key), covered.data, covered.len, mac);
	mesh_wipe(key, sizeof(key));
	buf_fini(&covered);
	CLEAN_FREE char *signature = base64url_dup(mac, sizeof(mac));
	return xasprintf("%s.%s", fields, signature);
}

int ticket_sign(const struct md_cluster *c, const struct ticket *t, char **out, struct mesh_err *err)
{
	const struct md_user *user = md_cluster_user(c, t->user);
	struct ticket own = *t;
	struct buf b = { 0 };
	if (!user && !streq(t->user, ""))
		return mesh_fail(err, MESH_E_NOT_FOUND, "no such user: %.64s (meshctl user add)", t->user);
	if (user && user->stack)
		return mesh_fail(err, MESH_E_INVALID,
		                 "user %s has only stack %s, and the dashboard shows the whole cluster", user->name,
		                 user->stack);
	if (!t->dashboard || strlen(t->dashboard) > TICKET_DASHBOARD_MAX || !url_after(t->dashboard, "https"))
		return mesh_fail(err, MESH_E_INVALID, "Dashboard must be an address such as https://HOST:PORT");
	own.read_only |= user && user->read_only;
	sch_encode(&ticket_schema, &own, &b);
	CLEAN_FREE char *fields = base64url_dup(b.data, b.len);
	buf_fini(&b);
	*out = signed_text(c, fields, user);
	return 0;
}

/* The time that it takes does not tell where they differ. */
static bool same_text(const char *a, const char *b)
{
	unsigned differs = strlen(a) != strlen(b);
	for (; *a && *b; a++, b++)
		differs |= (unsigned char)(*a ^ *b);
	return !differs;
}

int ticket_check(const struct md_cluster *c, const char *text, int64_t now, struct ticket *out, struct mesh_err *err)
{
	CLEAN_FREE char *fields = xstrndup(text, strcspn(text, "."));
	struct bytes raw = { 0 };
	bool readable = *fields && strlen(text) <= TEXT_MAX && !base64url_decode(fields, &raw) &&
	                !sch_decode(&ticket_schema, out, raw.p, raw.n);
	bytes_set(&raw, NULL, 0);
	const struct md_user *user = md_cluster_user(c, out->user);
	CLEAN_FREE char *expected = signed_text(c, fields, user);
	if (!readable || !c->root_key.n || (!user && !streq(out->user, "")) || !same_text(expected, text))
		return mesh_fail(err, MESH_E_UNAUTHORIZED,
		                 "it is not of this cluster, or its user was removed or has a new certificate");
	if (user && (user->stack || now >= user->expires_at || (user->old_root && !c->root_rotation_in_progress)))
		return mesh_fail(err, MESH_E_UNAUTHORIZED, "the certificate of user %s has ended", user->name);
	return 0;
}
