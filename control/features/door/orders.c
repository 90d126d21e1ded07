/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs the orders of certificates that the leader decides on (certs/certs.h), and stores their results. */
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/effects/jobs.h"
#include "control/features/door/certs/certs.h"
#include "control/features/door/certs/dns.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/helpers/acme/acme.h"
#include "control/features/door/marks.h"
#include "control/features/door/x509/authority.h"
#include "control/model/objects/cluster.h"

#define ORDER_MINUTES 10 /* An order may take this long, because a DNS program may wait for all servers of a zone. */

struct order {
	struct runner *runner;
	struct job *job;
	char *host, *directory, *folder;
	bool obsolete; /* The settings of ACME have changed since the order began. */
	char *token;   /* The proxies answer the HTTP challenge that has this token. */
	bool waits;    /* The helper pauses until the proxies have the token. */
	struct bytes key;
	bool in_tx;    /* The result is in the transaction under way. */
	char *failure; /* That transaction stores this error; it is NULL after a success. */
};

struct certs {
	struct map orders;     /* This maps a host to its struct order. */
	struct str_list begin; /* The orders of these hosts begin when the pending transaction is applied. */
	bool used_folder;
};

/* ---- one order ---- */

static void order_free(struct order *o)
{
	job_free(o->job);
	authority_wipe(&o->key);
	free(o->host);
	free(o->directory);
	free(o->folder);
	free(o->token);
	free(o->failure);
	free(o);
}

/* The helper's output may have secrets of a DNS program, so only the log gets all of it. Users get one line. */
static void on_line(void *arg, const char *line)
{
	struct order *o = arg;
	if (!starts_with(line, ACME_SAYS_TOKEN)) {
		log_info("an order of a certificate says name=%s text=\"%.2000s\"", o->host, line);
		return;
	}

	str_set(&o->token, line + strlen(ACME_SAYS_TOKEN));
	o->waits = true;
	runner_wake(o->runner);
}

static int put_file(const struct order *o, const char *name, const void *p, size_t n, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", o->folder, name);
	return fs_write(path, p, n, 0600, FS_CACHED, err);
}

static int put_variables(const struct order *o, const struct store *s, struct mesh_err *err)
{
	const struct md_acme_settings *settings = certs_settings(s);
	CLEAN_CREDENTIALS struct credentials c = { 0 };
	int rc = dns01_variables(s, settings, &c, err);
	if (rc)
		return rc;

	for (size_t i = 0; i < c.warnings.n; i++)
		log_warn("a part of the credentials for DNS is not used secret=%s reason=\"%s\"", settings->dns_secret,
		         c.warnings.v[i]);

	struct buf text = { 0 };
	size_t size = 1;
	LIST_EACH(&c.variables, const struct str_pair, v)
		size += strlen(v->key) + strlen(v->value) + strlen("=\n");
	buf_reserve(&text, size); /* A buffer that grows would leave a copy of the secrets behind. */

	LIST_EACH(&c.variables, const struct str_pair, v)
		buf_printf(&text, "%s=%s\n", v->key, v->value);

	if (text.len)
		rc = put_file(o, ACME_FILE_VARIABLES, text.data, text.len, err);
	buf_fini_secret(&text);
	return rc;
}

/* Makes the order's key, and its folder with the signing request. */
static int put_request(struct order *o, struct mesh_err *err)
{
	__attribute__((cleanup(authority_wipe))) struct bytes request = { 0 };
	int rc = authority_request(o->host, &o->key, &request, err);
	if (rc)
		return rc;

	rc = fs_make_dirs(o->folder, 0700, err);
	if (rc)
		return rc;
	return put_file(o, ACME_FILE_REQUEST, request.p, request.n, err);
}

/* Writes the files that the helper reads. */
static int prepare(struct order *o, const struct store *s, struct mesh_err *err)
{
	const struct md_acme_settings *settings = certs_settings(s);
	const struct md_secret *account = store_by_name(s, STORE_SECRET, MD_SECRET_ACCOUNT);
	if (!account || !o->directory)
		return mesh_fail(err, MESH_E_CONFLICT, "the settings of ACME have changed just now");

	int rc = put_request(o, err);
	if (rc)
		return rc;
	rc = put_file(o, ACME_FILE_ACCOUNT, account->spec.data.p, account->spec.data.n, err);
	if (rc)
		return rc;

	if (settings->root) {
		rc = put_file(o, ACME_FILE_ROOT, settings->root, strlen(settings->root), err);
		if (rc)
			return rc;
	}
	if (settings->eab_id) {
		CLEAN_FREE char *binding = xasprintf("%s:%s", settings->eab_id, settings->eab_key);
		rc = put_file(o, ACME_FILE_BINDING, binding, strlen(binding), err);
		if (rc)
			return rc;
	}

	if (dns01_proves(settings, o->host))
		return put_variables(o, s, err);
	return 0;
}

static char *new_folder(struct runner *r)
{
	struct certs *c = r->data;
	char id[MESH_ID_LEN + 1];
	CLEAN_FREE char *all = xasprintf("%s/acme", r->env->run_dir);

	/* A daemon that was killed has left its folders. */
	if (!c->used_folder)
		fs_remove_tree(all);
	c->used_folder = true;

	mesh_id_make(r->env->rng, id);
	return xasprintf("%s/%s", all, id);
}

static struct job *start(struct runner *r, struct order *o)
{
	const struct md_acme_settings *settings = certs_settings(r->env->store);
	struct mesh_err err;
	if (prepare(o, r->env->store, &err)) {
		fs_remove_tree(o->folder);
		return job_refused(r, err.msg);
	}

	const char *dns = settings->dns_provider ?: r->env->acme_dns_program;
	bool by_dns = dns && dns01_proves(settings, o->host);
	unsigned wait_s = by_dns ? dns01_wait_s(settings) : 0;
	CLEAN_FREE char *wait = xasprintf("%u", wait_s);
	const char *email = settings->email ?: "";
	const char *argv[] = { ACME_PROGRAM, o->folder, o->host, o->directory, email, by_dns ? dns : "", wait, NULL };
	struct job_spec spec = { .argv = argv,
		                 .in_shim = true,
		                 .seconds = ORDER_MINUTES * 60 + wait_s,
		                 .asks = !by_dns,
		                 .folder = o->folder,
		                 .on_line = on_line,
		                 .arg = o };

	log_info("ordering a certificate name=%s directory=%s", o->host, o->directory);
	return job_spawn(r, &spec);
}

static void order_begin(struct runner *r, const char *host)
{
	struct certs *c = r->data;
	struct order *o = XNEW(struct order);

	*o = (struct order){ .runner = r,
		             .host = xstrdup(host),
		             .directory = xstrdup(certs_directory(r->env->store, r->env->public_acme)),
		             .folder = new_folder(r) };
	o->job = start(r, o);
	map_put(&c->orders, host, o);
}

/* ---- the leader's passes ---- */

static bool has_routes(void *arg)
{
	return door_routes_acknowledged(arg);
}

static struct bytes join_pem(struct buf *chain, const struct bytes *key)
{
	size_t size = chain->len + 1 + key->n;
	struct bytes pem = { xcalloc(1, size), size };

	memcpy(pem.p, buf_str(chain), chain->len);
	pem.p[chain->len] = '\n';
	memcpy(pem.p + chain->len + 1, key->p, key->n);
	return pem;
}

static void put_result(struct order *o, struct store_tx *tx)
{
	struct job *j = o->job;
	struct certs_result r = { .host = o->host, .directory = o->directory, .obsolete = o->obsolete };
	CLEAN_FREE char *late = xasprintf("the order had no result within %d minutes", ORDER_MINUTES);

	if (j->code == UV_ETIMEDOUT)
		r.reason = late;
	else if (j->error && j->code)
		r.output = buf_str(&j->log);
	else if (j->error)
		r.reason = j->error;
	else
		r.pem = join_pem(&j->out, &o->key);

	str_set(&o->failure, certs_finish(tx, &r));
	o->in_tx = true;
	authority_wipe(&r.pem);
}

static bool proxies_answer_challenge(const struct jobs_env *env, const struct order *o)
{
	const struct md_acme_account *account = certs_account(env->store);
	if (!account || !account->only_tokens)
		return true;
	return strs_has(&account->tokens, o->token) && has_routes(env->disp);
}

static void resume_if_ready(struct runner *r, struct order *o)
{
	if (!proxies_answer_challenge(r->env, o)) {
		runner_due(r, r->now + CERTS_ROUTES_POLL_NS);
		return;
	}

	o->waits = false;
	job_write(o->job, "\n");
}

static void pass(struct runner *r, struct store_tx *tx)
{
	struct certs *c = r->data;
	CLEAN_STRS struct str_list tokens = { 0 };
	MAP_FOREACH(&c->orders, e) {
		struct order *o = e->value;
		if (o->job->ended) {
			put_result(o, tx);
		} else if (o->token) {
			strs_add_once(&tokens, o->token);
			if (o->waits)
				resume_if_ready(r, o);
		}
	}

	struct certs_leader leader = { .rng = r->env->rng,
		                       .public_acme = r->env->public_acme,
		                       .has_dns_program = r->env->acme_dns_program != NULL,
		                       .orders = &c->orders,
		                       .tokens = tokens,
		                       .has_routes = has_routes,
		                       .arg = r->env->disp };
	runner_due(r, certs_step(tx, &leader, &c->begin));
}

static void settled(struct runner *r, bool applied)
{
	struct certs *c = r->data;
	MAP_FOREACH(&c->orders, e) {
		struct order *o = e->value;
		bool stored = o->in_tx && applied;
		o->in_tx = false;
		if (!stored)
			continue;

		if (o->failure)
			log_warn("the order of a certificate has failed name=%s reason=\"%s\"", o->host, o->failure);
		else
			log_info("the order of a certificate has ended name=%s", o->host);
		order_free(map_del(&c->orders, o->host));
		r->due = 0;
	}

	if (applied)
		for (size_t i = 0; i < c->begin.n; i++)
			order_begin(r, c->begin.v[i]);
	strs_clear(&c->begin);
}

static bool settings_differ(const struct md_cluster *a, const struct md_cluster *b)
{
	if (!a || !b)
		return false;
	if (!a->acme || !b->acme)
		return a->acme != b->acme;
	return !sch_equal(&md_acme_settings_schema, a->acme, b->acme);
}

static void on_event(struct runner *r, const struct store_event *ev)
{
	struct certs *c = r->data;
	if (!certs_concerns(ev))
		return;

	r->due = 0;
	if (ev->object != STORE_CLUSTER || !settings_differ(ev->old, ev->new))
		return;

	/* An order with wrong settings may hang for minutes. */
	MAP_FOREACH(&c->orders, e) {
		struct order *o = e->value;
		o->obsolete = true;
		job_cancel(o->job);
	}
}

static void close_all(struct runner *r)
{
	struct certs *c = r->data;
	map_fini_with(&c->orders, order_free);
	strs_clear(&c->begin);
}

const struct feature_jobs door_jobs = {
	.size = sizeof(struct certs),
	.rests_in_drill = true,
	.pass = pass,
	.close = close_all,
	.settled = settled,
	.on_event = on_event,
};
