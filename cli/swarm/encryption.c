/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/swarm/encryption.h"

#include <stdio.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/screen.h"
#include "cli/core/units.h"

#define AWAIT_NS (60 * NS_PER_SEC)
#define POLL_NS (250 * NS_PER_MS)
#define NAMES_SHOWN 5

const char *encryption_asked(const struct cli *c)
{
	if (!flag_given(c, "encrypt"))
		return NULL;

	const char *text = flag_str(c, "encrypt");
	if (parse_bool(text) < 0)
		return text;
	return parse_bool(text) ? "always" : "auto";
}

void encryption_warn_if_kept(struct cli *c)
{
	JSON_CLEAN swarm = NULL;
	if (!api_get(c, &swarm, NULL, "/swarm") && streq(js(swarm, "Spec.EncryptionConfig.Mode"), encryption_asked(c)))
		return;

	fprintf(stderr,
	        "WARNING: the cluster keeps its setting for encryption. To change it: meshctl swarm update "
	        "--encrypt=%s\n",
	        encryption_asked(c));
}

/* ---- what the nodes have reported ---- */

static const struct {
	const char *key, *words, *title;
} unsettled[] = {
	{ "Silent", "silent", "Encrypted, but silent" },
	{ "InClear", "in clear", "In clear, cannot switch" },
	{ "StillEncrypted", "still encrypted", "Still encrypted" },
	{ "Changing", "changing", "Changing" },
};

static void put_names(struct buf *out, const json_t *names, size_t most)
{
	size_t n = json_array_size(names);
	for (size_t i = 0; i < n && i < most; i++)
		buf_printf(out, "%s%s", i ? ", " : "", json_string_value(json_array_get(names, i)) ?: "");
	if (n > most)
		buf_printf(out, " and %zu more", n - most);
}

static bool has_unsettled(const json_t *pairs)
{
	for (size_t i = 0; i < ARRAY_SIZE(unsettled); i++)
		if (json_array_size(jo(pairs, unsettled[i].key)))
			return true;
	return false;
}

bool encryption_matters(const json_t *status)
{
	const char *id;
	json_t *pairs;
	json_object_foreach(jo(status, "Nodes"), id, pairs)
		if (ji(pairs, "TotalEncrypted") || has_unsettled(pairs))
			return true;
	return jb(status, "Needed");
}

char *encryption_cell(const json_t *status, const char *node_id)
{
	CLEAN_BUF struct buf text = { 0 };
	const json_t *pairs = json_object_get(jo(status, "Nodes"), node_id);
	if (!pairs)
		return xstrdup(status ? "unknown" : "");

	long long encrypted = ji(pairs, "TotalEncrypted"), total = ji(pairs, "Total");
	if (encrypted && encrypted == total)
		buf_puts(&text, "all");
	else if (encrypted)
		buf_printf(&text, "%lld of %lld", encrypted, total);

	for (size_t i = 0; i < ARRAY_SIZE(unsettled); i++) {
		size_t n = json_array_size(jo(pairs, unsettled[i].key));
		if (n)
			buf_printf(&text, "%s%zu %s", text.len ? ", " : "", n, unsettled[i].words);
	}
	if (ji(pairs, "Unlisted"))
		buf_printf(&text, "%s%lld more unsettled", text.len ? ", " : "", (long long)ji(pairs, "Unlisted"));
	return xstrdup(text.len ? buf_str(&text) : "none");
}

static void print_names(const char *title, const json_t *names)
{
	CLEAN_BUF struct buf text = { 0 };
	put_names(&text, names, SIZE_MAX);
	if (text.len)
		printf(" %s:\t%s%s\n", title, strlen(title) < 14 ? "\t" : "", buf_str(&text));
}

void encryption_print_pairs(const json_t *pairs)
{
	if (!ji(pairs, "TotalEncrypted") && !has_unsettled(pairs))
		return;

	printf("Traffic With Nodes:\t%lld of %lld encrypted\n", (long long)ji(pairs, "TotalEncrypted"),
	       (long long)ji(pairs, "Total"));
	print_names("Encrypted", jo(pairs, "Encrypted"));
	print_names("Not encrypted", jo(pairs, "Plain"));
	for (size_t i = 0; i < ARRAY_SIZE(unsettled); i++)
		print_names(unsettled[i].title, jo(pairs, unsettled[i].key));
}

/* ---- the wait of swarm update ---- */

static int poll_status(struct cli *c, struct screen *screen, json_t **status, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(AWAIT_NS) };
	for (;; poller_sleep(&poller)) {
		json_decref(TAKE(*status));
		int rc = api_get(c, status, err, "/_mesh/encryption");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;
		if (!streq(js(*status, "Mode"), encryption_asked(c)))
			return mesh_fail(err, MESH_E_CONFLICT, "another command has changed the setting to '%s'",
			                 js(*status, "Mode"));

		CLEAN_BUF struct buf text = { 0 };
		if (!json_array_size(jo(*status, "Awaited")))
			return 0;
		buf_puts(&text, "waiting for ");
		put_names(&text, jo(*status, "Awaited"), NAMES_SHOWN);
		if (poller_expired(&poller))
			return mesh_fail(
				err, MESH_E_TIMEOUT,
				"still %s after a minute. The setting stays; 'meshctl doctor' checks the nodes",
				buf_str(&text));
		screen_line(screen, "encryption", buf_str(&text));
	}
}

static void tell_encrypted_networks(struct cli *c)
{
	JSON_CLEAN networks = NULL;
	JSON_CLEAN names = json_array();
	CLEAN_BUF struct buf text = { 0 };
	if (api_get(c, &networks, NULL, "/networks"))
		return;

	EACH(n, networks)
		if (jo(n, "Options.encrypted") && !streq(js(n, "Options.encrypted"), "false"))
			json_array_append(names, jo(n, "Name"));
	put_names(&text, names, NAMES_SHOWN);
	if (text.len)
		printf("These networks have the option encrypted, and stay so on every link: %s.\n", buf_str(&text));
}

static void print_finding(const json_t *f)
{
	const char *peer = js(f, "Peer");
	if (*js(f, "Node"))
		fprintf(stderr, "%s%s%s: ", js(f, "Node"), *peer ? " and " : "", peer);
	fprintf(stderr, "%s\n  To do: %s\n", js(f, "Text"), js(f, "Mend"));
}

int encryption_await(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN status = NULL;
	struct screen screen = { .tty = isatty(STDOUT_FILENO) };
	int rc = poll_status(c, &screen, &status, err);
	screen_free(&screen);
	if (rc)
		return rc;

	long long pairs = ji(status, "EncryptedPairs");
	bool has_faults = json_array_size(jo(status, "Findings"));
	if (pairs)
		printf("%lld %s encrypted.\n", pairs, pairs == 1 ? "pair of nodes is" : "pairs of nodes are");
	else if (!has_faults)
		printf("No pair of nodes is encrypted.\n");
	if (streq(encryption_asked(c), "never"))
		tell_encrypted_networks(c);
	if (!has_faults)
		return 0;

	fflush(stdout);
	EACH(f, jo(status, "Findings"))
		print_finding(f);
	fprintf(stderr, "The setting stays %s, and these pairs switch as soon as they can.\n", encryption_asked(c));
	return 1;
}
