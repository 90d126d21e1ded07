/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/certs.h"

#include "control/features/door/haproxy/handshakes.h"
#include "control/features/door/haproxy/layout.h"

#define BASE64 "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+/="
#define EC_KEY_MAX 600  /* A key with more characters of base64 is an RSA key. */
#define FILTER_MAX 8000 /* This many characters stay below HAProxy's limit of 2048 words in a line. */

struct candidate {
	const struct door_cert *cert;
	struct door_pem *pem;
	bool rsa;
};
struct candidates VEC(struct candidate);

static bool is_boundary(struct rd line, const char *edge, const char *label)
{
	CLEAN_FREE char *text = xasprintf("-----%s %s-----", edge, label);
	return rd_left(&line) == strlen(text) && memcmp(line.p, text, rd_left(&line)) == 0;
}

static const char *block_begun_by(struct rd line)
{
	static const char *const labels[] = { "CERTIFICATE", "PRIVATE KEY", "EC PRIVATE KEY", "RSA PRIVATE KEY" };
	for (size_t i = 0; i < ARRAY_SIZE(labels); i++)
		if (is_boundary(line, "BEGIN", labels[i]))
			return labels[i];
	return NULL;
}

static bool is_base64(struct rd line)
{
	for (const uint8_t *c = line.p; c < line.end; c++)
		if (!*c || !strchr(BASE64, *c))
			return false;
	return true;
}

/*
 * Copies the certificates and the key, and nothing else: an empty line would end the runtime command that carries them.
 * Returns the length of the key's text, or 0 if the key or the certificate is missing, or a block is damaged.
 */
static size_t copy_blocks(const struct bytes *pem, struct buf *out)
{
	if (!pem->n)
		return 0;
	buf_reserve(out, pem->n + 2); /* The buffer grows first, so that no copy of the key stays behind. */

	const char *block = NULL;
	bool has_certificate = false;
	size_t key_len = 0;
	struct rd rest = rd_of(pem->p, pem->n);
	struct rd line;
	while (door_next_line(&rest, &line)) {
		while (rd_left(&line) && (line.end[-1] == '\r' || line.end[-1] == ' '))
			line.end--;
		if (!rd_left(&line))
			continue;

		if (!block) {
			block = block_begun_by(line);
			if (!block)
				continue;
		} else if (is_base64(line)) {
			if (streq(block, "CERTIFICATE"))
				has_certificate = true;
			else
				key_len += rd_left(&line);
		} else if (is_boundary(line, "END", block)) {
			block = NULL;
		} else {
			return 0;
		}

		buf_put(out, line.p, rd_left(&line));
		buf_put_u8(out, '\n');
	}

	if (block || !has_certificate)
		return 0;
	return key_len;
}

static void pem_free(struct door_pem *p)
{
	buf_fini_secret(&p->pem.text);
	free(p->file);
	free(p->names);
	free(p->host);
	free(p);
}

static bool hosts_are_valid(const struct str_list *hosts)
{
	for (size_t i = 0; i < hosts->n; i++)
		if (!hosts->v[i] || !door_host_is_valid(hosts->v[i]))
			return false;
	return hosts->n && hosts->n <= DOOR_HOSTS_MAX;
}

static void add_candidate(struct door_want *w, const struct door_cert *c, const struct map *refused,
                          struct candidates *out)
{
	if (!hosts_are_valid(&c->hosts)) {
		if (!w->cert_problem)
			w->cert_problem = xstrdup("a certificate is for a name that is not valid");
		return;
	}

	struct door_pem *p = XNEW(struct door_pem);
	size_t key_len = copy_blocks(&c->pem, &p->pem.text);
	door_mark(p->pem.text.data, p->pem.text.len, p->pem.mark);
	p->host = xstrdup(c->hosts.v[0]);

	const char *reason = key_len ? map_get(refused, p->pem.mark) : "it is not a chain and a key in PEM";
	if (!reason) {
		vec_push(out, ((struct candidate){ .cert = c, .pem = p, .rsa = key_len > EC_KEY_MAX }));
		return;
	}

	if (!w->cert_problem)
		w->cert_problem = xasprintf("HAProxy does not load the certificate of %s: %s", p->host, reason);
	pem_free(p);
}

/* Lists the names under a wildcard that have a certificate of their own with an RSA key. */
static void list_rsa_hosts(const struct candidates *all, const char *wildcard, struct str_list *out)
{
	VEC_EACH(all, const struct candidate, c) {
		if (!c->rsa)
			continue;

		for (size_t i = 0; i < c->cert->hosts.n; i++) {
			const char *host = c->cert->hosts.v[i];
			if (host[0] != '*' && door_host_matches(wildcard, host))
				strs_add(out, host);
		}
	}
}

/* HAProxy prefers a wildcard with an EC key to the name's own certificate with an RSA key, unless the filter forbids it. */
static void put_exclusions(const struct str_list *hosts, const struct candidates *all, struct buf *filter)
{
	CLEAN_STRS struct str_list excluded = { 0 };
	for (size_t i = 0; i < hosts->n; i++)
		if (hosts->v[i][0] == '*')
			list_rsa_hosts(all, hosts->v[i], &excluded);
	door_sort(&excluded);

	for (size_t i = 0; i < excluded.n && filter->len < FILTER_MAX; i++)
		buf_printf(filter, " !%s", excluded.v[i]);
}

static void name_file(const struct door_want *w, const struct candidate *c, const struct candidates *all)
{
	const struct str_list *hosts = &c->cert->hosts;
	struct buf names = { 0 };
	door_handshakes_options(w, hosts, &names);
	strs_put(&names, hosts, " ");
	if (!c->rsa)
		put_exclusions(hosts, all, &names);

	char mark[DOOR_MARK_MAX];
	door_mark(names.data, names.len, mark);
	c->pem->names = buf_take_str(&names);
	c->pem->file = xasprintf(DOOR_CERTS_DIR "/%s.pem", mark);
}

void door_certs_plan(struct door_want *w, const struct door_state *s, const struct map *refused)
{
	struct candidates all = { 0 };
	MAP_FOREACH(&s->certs, e)
		add_candidate(w, e->value, refused, &all);
	for (size_t i = 0; i < all.len; i++)
		name_file(w, &all.data[i], &all);

	for (size_t i = 0; i < all.len; i++) {
		struct door_pem *same_names = map_put(&w->certs, all.data[i].pem->file, all.data[i].pem);
		if (same_names)
			pem_free(same_names);
	}
	vec_fini(&all);
}

void door_certs_fini(struct map *certs)
{
	map_fini_with(certs, pem_free);
}
