/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl swarm ca: shows the swarm's root certificate, and rotates it. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/core/sha256.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/screen.h"
#include "cli/core/show.h"
#include "cli/swarm/swarm.h"
#include "cli/core/units.h"

static int pem_flag(struct cli *c, const char *flag, json_t *spec, const char *path, struct mesh_err *err)
{
	struct bytes pem = { 0 };

	if (!flag_given(c, flag))
		return 0;
	int rc = read_input(flag_str(c, flag), 1 << 20, &pem, err);
	if (!rc)
		jset(spec, path, json_stringn((char *)pem.p, pem.n));
	if (pem.p)
		mesh_wipe(pem.p, pem.n);
	free(pem.p);
	return rc;
}

/* ---- progress of a rotation, as docker shows it, and the nodes that hold it up ---------------------- */

static volatile sig_atomic_t interrupted;
static void on_interrupt(int)
{
	interrupted = 1;
}

static void count_line(struct screen *s, const char *id, int64_t done, int64_t total)
{
	char text[128], bar[80];

	screen_bar(bar, sizeof(bar), "", done, total);
	snprintf(text, sizeof(text), "%s%s%lld/%lld nodes", s->tty ? bar + 1 : "", s->tty ? "  " : "", (long long)done,
	         (long long)total);
	screen_line(s, id, text);
}

/* True: every node has a certificate of the new root and trusts only that root. */
static bool show_rotation(struct screen *s, const json_t *swarm, json_t *nodes)
{
	const char *root = js(swarm, "TLSInfo.TrustRoot"), *key = js(swarm, "TLSInfo.CertIssuerPublicKey");
	bool running = jb(swarm, "RootRotationInProgress");
	int64_t certs = 0, roots = 0, total = (int64_t)json_array_size(nodes);
	struct buf away = { 0 };
	char digest[72];

	EACH(n, nodes) {
		certs += !strcmp(js(n, "Description.TLSInfo.CertIssuerPublicKey"), key);
		roots += !strcmp(js(n, "Description.TLSInfo.TrustRoot"), root);
		if (!strcmp(js(n, "Status.State"), "ready"))
			continue;
		buf_printf(&away, "%s%s (%s)", away.len ? ", " : "",
		           *js(n, "Description.Hostname") ? js(n, "Description.Hostname") : js(n, "ID"),
		           js(n, "Status.State"));
	}
	sha256_text(root, strlen(root), digest);
	screen_line(s, "desired root digest", digest);
	count_line(s, "  rotated TLS certificates", certs, total);
	count_line(s, "  rotated CA certificates", running ? 0 : roots, total);
	if (running && away.len) {
		buf_puts(&away, ": start it, or remove it (meshctl node rm)");
		screen_line(s, "  waiting for", buf_str(&away));
	}
	buf_fini(&away);
	return !running && certs == total && roots == total;
}

static int watch_rotation(struct cli *c, struct screen *s, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 200 * NS_PER_MS };

	for (;; poller_sleep(&poller)) {
		JSON_CLEAN swarm = NULL;
		JSON_CLEAN nodes = NULL;
		if (interrupted) {
			if (!s->quiet)
				printf("Operation continuing in background.\n");
			return 0;
		}
		int rc = api_get(c, &swarm, err, "/swarm");
		if (!rc)
			rc = api_get(c, &nodes, err, "/nodes");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc < 0)
			return rc;
		if (show_rotation(s, swarm, nodes))
			return 0;
	}
}

static int wait_rotation(struct cli *c, struct mesh_err *err)
{
	struct screen s = { .tty = isatty(1), .quiet = flag_bool(c, "quiet") };
	struct sigaction act = { .sa_handler = on_interrupt }, old;

	sigaction(SIGINT, &act, &old);
	int rc = watch_rotation(c, &s, err);
	sigaction(SIGINT, &old, NULL);
	screen_free(&s);
	return rc;
}

/* Names the users whose certificates have ended with the old root. */
static void print_users(struct cli *c)
{
	JSON_CLEAN users = NULL;
	struct buf names = { 0 };

	if (api_get(c, &users, NULL, "/_mesh/users") < 0)
		return; /* Docker's engine has no users. */
	EACH(u, users) {
		if (jb(u, "OldRoot"))
			buf_printf(&names, " %s", js(u, "Name"));
	}
	if (names.len)
		fprintf(stderr, "These users need new certificates (meshctl user add):%s\n", buf_str(&names));
	buf_fini(&names);
}

static void print_pem(const char *pem)
{
	size_t n = strlen(pem);

	printf(n && pem[n - 1] == '\n' ? "%s" : "%s\n", pem);
}

static int run_ca(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN swarm = NULL;
	int rc = api_get(c, &swarm, err, "/swarm");

	if (rc < 0)
		return rc;
	if (!flag_bool(c, "rotate")) {
		static const char *const only[] = { "cert-expiry", "external-ca", "ca-cert", "ca-key", "detach" };
		for (size_t i = 0; i < ARRAY_SIZE(only); i++)
			if (flag_given(c, only[i]))
				return mesh_fail(err, MESH_E_INVALID,
				                 "`--%s` flag requires the `--rotate` flag to update the CA", only[i]);
		if (!*js(swarm, "TLSInfo.TrustRoot"))
			return mesh_fail(err, MESH_E_NOT_FOUND, "No CA information available");
		print_pem(js(swarm, "TLSInfo.TrustRoot"));
		return 0;
	}
	json_t *spec = jo(swarm, "Spec");
	if (flag_given(c, "cert-expiry"))
		jset(spec, "CAConfig.NodeCertExpiry", json_integer(flag_int(c, "cert-expiry")));
	if (flag_given(c, "external-ca"))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "external CAs are not supported");
	rc = pem_flag(c, "ca-cert", spec, "CAConfig.SigningCACert", err);
	if (!rc)
		rc = pem_flag(c, "ca-key", spec, "CAConfig.SigningCAKey", err);
	if (!flag_given(c, "ca-cert") && !flag_given(c, "ca-key"))
		jset(spec, "CAConfig.ForceRotate", json_integer(ji(spec, "CAConfig.ForceRotate") + 1));
	if (!rc)
		rc = swarm_update(c, swarm, "", err);
	if (rc < 0 || flag_bool(c, "detach"))
		return rc;
	rc = wait_rotation(c, err);
	if (!rc)
		print_users(c);
	if (rc < 0 || flag_bool(c, "quiet"))
		return rc;
	json_decref(TAKE(swarm));
	rc = api_get(c, &swarm, err, "/swarm");
	if (!rc)
		print_pem(js(swarm, "TLSInfo.TrustRoot"));
	return rc;
}

static const struct flag ca_flags[] = {
	{ "ca-cert", 0, F_STR, "pem-file", NULL,
	  "Path to the PEM-formatted root CA certificate to use for the new cluster" },
	{ "ca-key", 0, F_STR, "pem-file", NULL, "Path to the PEM-formatted root CA key to use for the new cluster" },
	{ "cert-expiry", 0, F_DURATION, NULL, "2160h0m0s", "Validity period for node certificates (ns|us|ms|s|m|h)" },
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the root rotation to converge" },
	{ "external-ca", 0, F_LIST, "external-ca", NULL,
	  "Specifications of one or more certificate signing endpoints" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" },
	{ "rotate", 0, F_BOOL, NULL, NULL,
	  "Rotate the swarm CA - if no certificate or key are provided, new ones will be generated" },
};

const struct command swarm_ca = {
	.name = "ca",
	.summary = "Display and rotate the root CA",
	FLAGS(ca_flags),
	.run = run_ca,
	.example = "  meshctl swarm ca --rotate",
};
