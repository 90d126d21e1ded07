/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/certs.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "base/spec/routes/route.h"
#include "control/features/door/certs/cover.h"
#include "control/features/door/certs/dns.h"
#include "control/features/door/certs/failure.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/certs/wishes.h"
#include "control/features/door/x509/authority.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

#define MINUTE (60 * NS_PER_SEC)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

#define CLUSTER_LIFE (90 * DAY)
#define CLUSTER_EARLY HOUR /* A certificate is backdated for clients whose clocks are slow. */
#define KEYS_A_STEP 64     /* So many keys take up to 50 ms of the leader's loop. */
#define SHORT_LIFE (10 * DAY)
#define CLOCK_SKEW (5 * MINUTE)

/* Let's Encrypt allows five failures for a name in an hour: the pauses 1, 4, 16 and 64 minutes make four. */
#define PAUSE_FIRST MINUTE
#define PAUSE_FACTOR 4
#define PAUSE_MAX (6 * HOUR)
#define PAUSE_LIMITED HOUR
#define PAUSE_NAMED_MAX (8 * DAY)
/* Let's Encrypt allows an account 300 orders at once, and then one every 36 seconds. */
#define PACE (40 * NS_PER_SEC)
#define PACE_BURST 250

/* The order of this name could begin. */
struct due {
	const char *secret_id;
	const char *host;
	int64_t since;
};

struct step {
	struct store_tx *tx;
	const struct store *s;
	const struct certs_leader *leader;
	struct str_list *begin;
	const char *directory;
	int64_t now, next;
	unsigned keys;                     /* This counts the keys that this step has made or read. */
	const struct md_secret *authority; /* It is NULL until the cluster has an authority. */
	bool has_account;                  /* An ACME account exists, or this step has tried to make one. */
	struct VEC(struct due) due;
	struct str_list secrets; /* These are the ids of the secrets with a certificate. */
};

/* The step keeps this state while it decides about one name. */
struct name {
	const char *host;
	const struct wish *wish;
	const struct md_secret *stored; /* It is NULL for a new name. */
	struct md_certificate c;        /* This record will be stored. */
	struct bytes pem;               /* This replaces the stored data, unless it is empty. */
};

static void set_error(struct md_certificate *c, enum cause cause, const char *text)
{
	str_set(&c->error, text);
	if (text)
		c->cause = cause ?: CAUSE_OTHER;
	else
		c->cause = CAUSE_NONE;
}

static void clear_error(struct md_certificate *c)
{
	str_set(&c->error, NULL);
	c->cause = CAUSE_NONE;
}

static void wake_at(struct step *st, int64_t at)
{
	if (at < st->next)
		st->next = at;
}

static struct md_secret *new_secret(struct step *st, const char *prefix, const char *name)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(st->leader->rng, id);
	struct md_secret *secret = store_tx_create(st->tx, STORE_SECRET, id);
	secret->spec.name = xasprintf("%s%s", prefix, name);
	return secret;
}

/* Counts one key. Returns false if this step has handled enough keys; the next step then follows at once. */
static bool spend_key(struct step *st)
{
	st->keys++;
	if (st->keys <= KEYS_A_STEP)
		return true;

	wake_at(st, st->now);
	return false;
}

static bool has_data(const struct name *n)
{
	return n->pem.n || (n->stored && n->stored->spec.data.n);
}

/* A short-lived certificate is renewed at half of its life, so that a failure can last a weekend. */
static int64_t renewal_of(int64_t not_before, int64_t not_after)
{
	int64_t half = not_after / 2 - not_before / 2;
	int64_t third = not_after / 3 - not_before / 3;
	return not_after - (half < SHORT_LIFE / 2 ? half : third);
}

/* Would clients that accept c refuse b because of its dates? */
static bool is_worse(const struct bundle *b, const struct md_certificate *c, int64_t now)
{
	return trust_of(c, now) > TRUST_CLUSTER && (now >= b->not_after || now + CLOCK_SKEW < b->not_before);
}

static void set_data(struct md_certificate *c, int source, const char *origin, int64_t not_before, int64_t not_after)
{
	c->source = source;
	str_set(&c->origin, origin);
	c->not_before = not_before;
	c->not_after = not_after;
	c->renew_at = source == MD_CERT_SECRET ? 0 : renewal_of(not_before, not_after);
	strs_clear(&c->names);
}

/* ---- the user's certificate ---- */

/* The caller calls bundle_fini, also after a failure. */
static int read_own(const struct step *st, const struct name *n, const char *origin, struct bundle *out,
                    struct mesh_err *err)
{
	const struct own_secrets *own = &n->wish->own;
	int rc = own_read(own, out, err);
	if (rc)
		return rc;
	rc = own_covers(own, out, n->host, err);
	if (rc)
		return rc;

	if (!streq(n->c.origin, origin) && is_worse(out, &n->c, st->now))
		return mesh_fail(err, MESH_E_INVALID, "secret %s: its certificate is not valid now",
		                 own->v[0]->spec.name);
	return 0;
}

static void take_own(struct step *st, struct name *n)
{
	const struct own_secrets *own = &n->wish->own;
	if (n->wish->error) {
		set_error(&n->c, CAUSE_NONE, n->wish->error);
		return;
	}

	CLEAN_FREE char *origin = xasprintf("%s %s", own->v[0]->meta.id, own->v[1] ? own->v[1]->meta.id : "");
	bool unchanged = n->c.source == MD_CERT_SECRET && streq(n->c.origin, origin);
	if (unchanged) {
		clear_error(&n->c);
		return;
	}

	/* Secrets that have failed before do not count, or enough of them would keep all later names waiting. */
	if (!n->c.error && !spend_key(st))
		return;

	struct mesh_err err;
	struct bundle b;
	if (read_own(st, n, origin, &b, &err)) {
		set_error(&n->c, CAUSE_NONE, err.msg);
	} else {
		clear_error(&n->c);
		set_data(&n->c, MD_CERT_SECRET, origin, b.not_before, b.not_after);
		bytes_set(&n->pem, b.pem.p, b.pem.n);
		strs_add_all(&n->c.names, &b.names);
	}
	bundle_fini(&b);
}

/* ---- the cluster's authority ---- */

/* Returns when the cluster's authority must sign the name: 0 means at once, and INT64_MAX never. */
static int64_t signing_due(const struct step *st, const struct name *n)
{
	const struct md_certificate *c = &n->c;
	if (!has_data(n))
		return c->wanted == MD_CERT_SECRET && !c->error ? INT64_MAX : 0;

	if (c->source == MD_CERT_CLUSTER) {
		bool by_current_root = st->authority && streq(c->origin, st->authority->meta.id);
		return by_current_root && st->now >= c->not_before ? c->renew_at : 0;
	}

	/* A certificate of another source stays while it is good, because clients may not know the cluster's root. */
	if (c->source == c->wanted)
		return INT64_MAX;
	if (c->wanted != MD_CERT_CLUSTER)
		return c->not_after;

	/* certs_renew asks for a new certificate by setting renew_at to not_before. */
	bool asked = n->wish->by_label || c->renew_at == c->not_before;
	return c->source == MD_CERT_ACME && !asked ? trust_end(c) : 0;
}

static int ensure_authority(struct step *st, struct mesh_err *err)
{
	struct bytes pem = { 0 };
	if (st->authority)
		return 0;

	int rc = authority_make(store_cluster(st->s)->meta.id, st->now, &pem, err);
	if (rc)
		return rc;

	struct md_secret *secret = new_secret(st, MD_SECRET_AUTHORITY, "");
	secret->spec.data = pem;
	st->authority = secret;
	return 0;
}

static int sign(struct step *st, struct name *n, struct mesh_err *err)
{
	int rc = ensure_authority(st, err);
	if (rc)
		return rc;

	int64_t whole_second = st->now / NS_PER_SEC * NS_PER_SEC;
	int64_t not_before = whole_second - CLUSTER_EARLY;
	int64_t not_after = whole_second + CLUSTER_LIFE;
	rc = authority_sign(&st->authority->spec.data, n->host, not_before, not_after, &n->pem, err);
	if (rc)
		return rc;

	set_data(&n->c, MD_CERT_CLUSTER, st->authority->meta.id, not_before, not_after);
	return 0;
}

static void sign_if_due(struct step *st, struct name *n)
{
	int64_t due = signing_due(st, n);
	if (due > st->now) {
		wake_at(st, due);
		return;
	}
	if (!spend_key(st))
		return;

	struct mesh_err err;
	if (sign(st, n, &err)) {
		set_error(&n->c, CAUSE_NONE, err.msg);
		st->keys--; /* Failures must not make the next step follow at once. */
		wake_at(st, st->now + PAUSE_FIRST);
		return;
	}

	if (n->c.wanted == MD_CERT_CLUSTER)
		clear_error(&n->c);
	wake_at(st, n->c.renew_at);
}

/* ---- ACME ---- */

/* Attempts come closer together as the end of the certificate nears, and stay so after it. */
static int64_t pause_after(const struct md_certificate *c, int64_t now)
{
	int64_t longest = PAUSE_MAX;
	int64_t quarter_of_rest = c->not_after / 4 - now / 4;
	if (c->source == MD_CERT_ACME && quarter_of_rest < longest)
		longest = MAX(quarter_of_rest, PAUSE_LIMITED);

	int64_t pause = PAUSE_FIRST;
	for (uint32_t n = c->attempts; n > 1 && pause < longest; n--)
		pause *= PAUSE_FACTOR;
	return MIN(pause, longest);
}

static void ensure_account(struct step *st, struct name *n)
{
	struct bytes key = { 0 };
	CLEAN_FREE char *thumbprint = NULL;
	struct mesh_err err;
	if (st->has_account)
		return;

	st->has_account = true;
	if (authority_account(&key, &thumbprint, &err)) {
		set_error(&n->c, CAUSE_NONE, err.msg);
		wake_at(st, st->now + PAUSE_FIRST);
		return;
	}

	struct md_secret *secret = new_secret(st, MD_SECRET_ACCOUNT, "");
	secret->spec.data = key;
	secret->account = XNEW(struct md_acme_account);
	secret->account->thumbprint = TAKE(thumbprint);
}

/* Counts an order against the rate limit of the account with this id. Returns false if it is too early for one. */
static bool keep_pace(struct step *st, const char *id)
{
	struct md_secret *secret = store_tx_edit(st->tx, STORE_SECRET, id);
	struct md_acme_account *account = secret->account;
	int64_t until = account->paced_until;
	int64_t ahead = (PACE_BURST - 1) * PACE;

	bool clock_went_back = until > st->now + ahead + 2 * PACE;
	if (until < st->now || clock_went_back)
		until = st->now;
	if (until - ahead > st->now) {
		wake_at(st, until - ahead);
		return false;
	}

	account->paced_until = until + PACE;
	return true;
}

static bool would_lose_trust(const struct step *st, const struct md_certificate *c)
{
	return trust_of_directory(st->directory) < trust_of(c, st->now);
}

/* Returns what keeps the name from being ordered, and sets *text to explain it. Returns CAUSE_NONE if nothing does. */
static enum cause obstacle(const struct step *st, const struct md_certificate *c, const char **text)
{
	const struct md_acme_settings *settings = certs_settings(st->s);

	if (!st->directory) {
		*text = "ACME is switched off: meshctl certificate configure --directory URL";
		return CAUSE_ACME_OFF;
	}
	if (dns01_proves(settings, c->host) && !settings->dns_provider && !st->leader->has_dns_program) {
		*text = "it must be proven by DNS, but no DNS provider is set, and the leader's meshd.conf has no "
			"acme-dns-program";
		return CAUSE_DNS_NO_PROVIDER;
	}
	if (would_lose_trust(st, c) && st->now >= c->renew_at) {
		*text = "a staging server does not replace a certificate that clients trust";
		return CAUSE_ACME_STAGING;
	}
	return CAUSE_NONE;
}

static int64_t order_due(const struct step *st, const struct md_certificate *c)
{
	bool stays = c->source == MD_CERT_ACME && (streq(c->origin, st->directory) || would_lose_trust(st, c));
	int64_t due = stays ? c->renew_at : 0;

	/* A retry that lies beyond the longest pause was set by a wrong clock. */
	bool pauses = c->retry_at > due && c->retry_at <= st->now + PAUSE_NAMED_MAX;
	return pauses ? c->retry_at : due;
}

static void queue_if_due(struct step *st, struct name *n)
{
	if (n->c.ordering)
		return;

	int64_t spared_until = cover_spares_order(st->s, &n->c);
	if (spared_until > st->now) {
		clear_error(&n->c);
		wake_at(st, spared_until);
		return;
	}

	const char *why_not = NULL;
	enum cause cause = obstacle(st, &n->c, &why_not);
	if (why_not) {
		set_error(&n->c, cause, why_not);
		return;
	}
	if (!n->c.attempts)
		clear_error(&n->c);

	ensure_account(st, n);
	int64_t due = order_due(st, &n->c);
	if (due > st->now) {
		wake_at(st, due);
		return;
	}

	/* A name that is new to the store is queued by the next step, when the nodes can have its route. */
	if (n->stored && md_certificate_served(n->stored) && !map_has(st->leader->orders, n->host))
		vec_push(&st->due, ((struct due){ n->stored->meta.id, n->host, due }));
}

static size_t longest_due(const struct step *st)
{
	size_t first = 0;
	for (size_t i = 1; i < st->due.len; i++)
		if (st->due.data[i].since < st->due.data[first].since)
			first = i;
	return first;
}

/* A name and its wildcard are proven by the same record, of which many providers keep only one value. */
static bool record_is_taken(const struct step *st, const char *host)
{
	const struct md_acme_settings *settings = certs_settings(st->s);
	CLEAN_FREE char *other = *host == '*' ? xstrdup(host + strlen("*.")) : xasprintf("*.%s", host);

	if (!dns01_proves(settings, host) || !dns01_proves(settings, other))
		return false;
	return map_has(st->leader->orders, other) || strs_has(st->begin, other);
}

/* Returns the secret of a host that is in the store, with the changes of this step, or NULL. */
static const struct md_secret *secret_in_tx(const struct step *st, const char *host)
{
	const struct md_secret *stored = certs_of(st->s, host);
	return stored ? store_tx_get(st->tx, STORE_SECRET, stored->meta.id) : NULL;
}

/* A name waits for the first order of its wildcard, which may spare it its own. */
static bool awaits_wildcard(const struct step *st, const char *host)
{
	if (*host == '*')
		return false;

	CLEAN_FREE char *wildcard = xasprintf("*%s", host + strcspn(host, "."));
	return certs_state_of(secret_in_tx(st, wildcard), st->now) == CERTS_PENDING;
}

/* If this step has changed the cover of a name, the next step decides whether the name needs an order. */
static bool has_new_cover(const struct step *st, const char *id)
{
	const struct md_secret *before = store_get(st->s, STORE_SECRET, id);
	const struct md_secret *after = store_tx_get(st->tx, STORE_SECRET, id);
	return before->certificate->cover_hash != after->certificate->cover_hash;
}

/*
 * The order that has been due longest begins first, so that names which always fail cannot hold up renewals. The others
 * need no timer, because the end of an order causes a step.
 */
static void begin_orders(struct step *st)
{
	const struct certs_leader *l = st->leader;
	const struct md_secret *account = store_by_name(st->s, STORE_SECRET, MD_SECRET_ACCOUNT);
	if (!account || !st->due.len || l->orders->count >= CERTS_ORDERS_MAX)
		return;

	/* A challenge that no proxy answers would count against the server's limits. */
	if (!l->has_routes(l->arg)) {
		wake_at(st, st->now + CERTS_ROUTES_POLL_NS);
		return;
	}

	while (st->due.len && l->orders->count + st->begin->n < CERTS_ORDERS_MAX) {
		size_t i = longest_due(st);
		struct due due = st->due.data[i];
		vec_remove(&st->due, i);

		if (record_is_taken(st, due.host) || awaits_wildcard(st, due.host) || has_new_cover(st, due.secret_id))
			continue;
		if (!keep_pace(st, account->meta.id))
			return;

		struct md_secret *secret = store_tx_edit(st->tx, STORE_SECRET, due.secret_id);
		struct md_certificate *c = secret->certificate;
		c->ordering = true;
		c->attempts++;
		c->retry_at = st->now + pause_after(c, st->now);
		strs_add(st->begin, c->host);
	}
}

static void store_tokens(struct step *st)
{
	const struct md_secret *secret = store_by_name(st->s, STORE_SECRET, MD_SECRET_ACCOUNT);
	if (!secret)
		return;
	if (secret->account->only_tokens && strs_same_set(&secret->account->tokens, &st->leader->tokens))
		return;

	struct md_secret *edited = store_tx_edit(st->tx, STORE_SECRET, secret->meta.id);
	edited->account->only_tokens = true;
	strs_clear(&edited->account->tokens);
	strs_add_all(&edited->account->tokens, &st->leader->tokens);
}

/* ---- the step ---- */

static void save(struct step *st, struct name *n)
{
	if (!n->stored && !n->pem.n && !n->c.error)
		return;
	if (n->stored && !n->pem.n && sch_equal(&md_certificate_schema, n->stored->certificate, &n->c))
		return;

	struct md_secret *secret;
	if (n->stored) {
		secret = store_tx_edit(st->tx, STORE_SECRET, n->stored->meta.id);
	} else {
		secret = new_secret(st, MD_SECRET_CERTIFICATE, n->host);
		strs_add(&st->secrets, secret->meta.id);
	}

	sch_free(&md_certificate_schema, secret->certificate);
	secret->certificate = sch_dup(&md_certificate_schema, &n->c);
	if (!n->pem.n)
		return;

	bytes_set(&secret->spec.data, n->pem.p, n->pem.n);
	store_tx_touch_version(st->tx, secret);
}

static void step_name(struct step *st, const char *host, const struct wish *wish)
{
	struct name n = { .host = host, .wish = wish, .stored = secret_in_tx(st, host) };
	if (n.stored)
		sch_copy(&md_certificate_schema, &n.c, n.stored->certificate);

	if (n.c.ordering && !map_has(st->leader->orders, host)) {
		n.c.ordering = false;
		set_error(&n.c, CAUSE_ACME_INTERRUPTED,
		          "the order was interrupted, because its leader was lost or restarted");
	}
	if (n.c.wanted != wish->source)
		clear_error(&n.c);
	str_set(&n.c.host, host);
	n.c.wanted = wish->source;
	n.c.unused = false;

	if (wish->source == MD_CERT_SECRET)
		take_own(st, &n);
	sign_if_due(st, &n);
	if (wish->source == MD_CERT_ACME)
		queue_if_due(st, &n);

	save(st, &n);
	sch_clear(&md_certificate_schema, &n.c);
	authority_wipe(&n.pem);
}

/*
 * A certificate from ACME is kept until it expires, and a record of failures until an hour after its pause. So a stack
 * that is removed and deployed again asks the server for nothing more.
 */
static void step_unused(struct step *st, const struct md_secret *secret)
{
	const struct md_certificate *c = secret->certificate;
	int64_t until = c->source == MD_CERT_ACME ? c->not_after : 0;
	if (c->attempts && c->source != MD_CERT_SECRET && c->retry_at + HOUR > until)
		until = c->retry_at + HOUR;
	if (until <= st->now) {
		store_tx_delete(st->tx, STORE_SECRET, secret->meta.id);
		return;
	}
	wake_at(st, until);

	bool ordering = c->ordering && map_has(st->leader->orders, c->host);
	if (c->unused && c->ordering == ordering)
		return;

	struct md_secret *edited = store_tx_edit(st->tx, STORE_SECRET, secret->meta.id);
	edited->certificate->unused = true;
	edited->certificate->ordering = ordering;
}

int64_t certs_step(struct store_tx *tx, const struct certs_leader *leader, struct str_list *begin)
{
	const struct store *s = store_tx_base(tx);
	struct map wishes = { 0 };
	struct step st = { .tx = tx,
		           .s = s,
		           .leader = leader,
		           .begin = begin,
		           .directory = certs_directory(s, leader->public_acme),
		           .now = store_tx_now(tx),
		           .next = INT64_MAX,
		           .has_account = certs_thumbprint(s) != NULL,
		           .authority = store_by_name(s, STORE_SECRET, MD_SECRET_AUTHORITY) };

	wishes_gather(s, st.directory, &wishes);
	STORE_EACH(s, STORE_SECRET, struct md_secret, secret)
		if (secret->certificate)
			strs_add(&st.secrets, secret->meta.id);

	MAP_FOREACH(&wishes, e)
		step_name(&st, e->key, e->value);
	if (st.keys)
		authority_trim();

	STORE_EACH(s, STORE_SECRET, struct md_secret, secret)
		if (secret->certificate && !map_has(&wishes, secret->certificate->host))
			step_unused(&st, store_tx_get(tx, STORE_SECRET, secret->meta.id));

	store_tokens(&st);
	wake_at(&st, cover_choose(tx, &st.secrets, &wishes));
	begin_orders(&st);

	vec_fini(&st.due);
	strs_clear(&st.secrets);
	wishes_fini(&wishes);
	return st.next;
}

static const struct str_map *labels_of(const struct md_service *v)
{
	static const struct str_map none;
	return v ? &v->spec.labels : &none;
}

/* Does a have a label about routes that b lacks, or has with another value? */
static bool has_other_label(const struct str_map *a, const struct str_map *b)
{
	LIST_EACH(a, const struct str_pair, label) {
		bool about_routes = starts_with(label->key, MD_LABEL_HTTP) || streq(label->key, MD_LABEL_STACK);
		if (about_routes && !streq(label->value, smap_get(b, label->key)))
			return true;
	}
	return false;
}

bool certs_concerns(const struct store_event *ev)
{
	if (ev->object != STORE_SERVICE)
		return ev->object == STORE_SECRET || ev->object == STORE_CLUSTER;

	const struct str_map *before = labels_of(ev->old);
	const struct str_map *after = labels_of(ev->new);
	if (!md_has_names(before) && !md_has_names(after))
		return false;
	return has_other_label(before, after) || has_other_label(after, before);
}

/* ---- the end of an order ---- */

/* The pause that the server asks for counts if it comes with a rate limit, or is longer than our own. */
static int64_t pause_after_failure(const struct md_certificate *c, const struct failure *f, int64_t now)
{
	int64_t pause = pause_after(c, now);
	int64_t asked = f->retry_at > now + f->wait_ns ? f->retry_at - now : f->wait_ns;
	bool limited = f->cause == CAUSE_ACME_LIMIT;

	if (asked && (limited || asked > pause))
		return asked < PAUSE_NAMED_MAX - MINUTE ? asked + MINUTE : PAUSE_NAMED_MAX;
	if (limited && pause < PAUSE_LIMITED)
		return PAUSE_LIMITED;
	return pause;
}

static void record_failure(struct md_certificate *c, const struct failure *f, const struct store_tx *tx)
{
	int64_t now = store_tx_now(tx);

	c->retry_at = now + pause_after_failure(c, f, now);
	set_error(c, f->cause, f->text);
}

static void fail(struct md_certificate *c, const char *reason, const struct store_tx *tx)
{
	struct failure f;

	failure_init(reason, &f);
	record_failure(c, &f, tx);
}

static void fail_by_output(struct md_certificate *c, const char *output, const struct store_tx *tx)
{
	struct failure f;

	failure_read(output, &f);
	record_failure(c, &f, tx);
}

static void succeed(struct store_tx *tx, struct md_secret *secret, const struct certs_result *r, const struct bundle *b)
{
	struct md_certificate *c = secret->certificate;
	set_data(c, MD_CERT_ACME, r->directory, b->not_before, b->not_after);
	bytes_set(&secret->spec.data, b->pem.p, b->pem.n);
	store_tx_touch_version(tx, secret);

	/* Without a pause, a wrong clock would make the leader order again and again. */
	if (c->renew_at <= store_tx_now(tx)) {
		fail(c, "the new certificate is due for renewal already: check the leader's clock", tx);
		return;
	}

	c->attempts = 0;
	c->retry_at = 0;
	clear_error(c);
}

const char *certs_finish(struct store_tx *tx, const struct certs_result *r)
{
	const struct md_secret *stored = certs_of(store_tx_base(tx), r->host);
	struct md_secret *secret = stored ? store_tx_edit(tx, STORE_SECRET, stored->meta.id) : NULL;
	struct bundle b = { 0 };
	struct mesh_err err;
	if (!secret)
		return NULL;

	struct md_certificate *c = secret->certificate;
	c->ordering = false;
	if (c->wanted != MD_CERT_ACME)
		return NULL;

	if (!r->pem.n && r->obsolete) {
		c->attempts = 0;
		c->retry_at = 0;
	} else if (r->reason) {
		fail(c, r->reason, tx);
	} else if (!r->pem.n) {
		fail_by_output(c, r->output, tx);
	} else if (bundle_read(r->pem.p, r->pem.n, &b, &err)) {
		mesh_wrap(&err, MESH_E_INVALID, "the server's answer is of no use");
		fail(c, err.msg, tx);
	} else if (!strs_has(&b.names, r->host)) {
		fail(c, "the server has sent a certificate for another name", tx);
	} else if (is_worse(&b, c, store_tx_now(tx))) {
		fail(c, "the new certificate is not valid now: check the leader's clock", tx);
	} else {
		succeed(tx, secret, r, &b);
	}
	bundle_fini(&b);
	return c->error;
}
