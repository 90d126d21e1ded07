/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl vpn add: the private key is made here, and goes only into the file. */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/net/wireguard_key.h"
#include "base/text/base64.h"
#include "cli/core/program.h"
#include "cli/vpn/file.h"
#include "cli/vpn/vpn.h"

/* Returns NULL if the flag was not given. */
static const char *given(const struct cli *c, const char *flag)
{
	return flag_given(c, flag) ? flag_str(c, flag) : NULL;
}

struct keys {
	char *private_key; /* NULL: the client has it */
	char *public_key;
};

static int take_key(const char *text, struct keys *out, struct mesh_err *err)
{
	struct bytes key = { 0 };
	bool is_key = base64_decode(text, &key) == 0 && key.n == WG_KEY;

	free(key.p);
	if (!is_key)
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid public key: want the 44 characters that wg pubkey prints");
	out->public_key = xstrdup(text);
	return 0;
}

static int make_keys(struct keys *out, struct mesh_err *err)
{
	uint8_t private_key[WG_KEY], public_key[WG_KEY];
	int rc = wg_key_new(private_key);
	if (rc)
		return mesh_fail(err, rc, "making a key");

	wg_key_public(private_key, public_key);
	out->private_key = base64_dup(private_key, WG_KEY, false);
	out->public_key = base64_dup(public_key, WG_KEY, false);
	mesh_wipe(private_key, WG_KEY);
	return 0;
}

/* ---- the output ----------------------------------------------------------------------------------- */

static int draw_code(const struct buf *text, struct buf *out, struct mesh_err *err)
{
	static const char *const argv[] = { "qrencode", "--type", "ansiutf8", NULL };
	int rc = program_run(argv, text, false, out, err);

	if (rc == -ENOENT)
		return mesh_fail(err, MESH_E_NOT_FOUND, "--qr needs the program qrencode: apt install qrencode");
	return rc > 0 ? mesh_fail(err, MESH_E_RUNTIME, "qrencode has failed with status %d", rc) : rc;
}

/* The shell has made the file for all to read. */
static int print_secret(const struct buf *text, bool has_key, struct mesh_err *err)
{
	struct stat st;

	if (has_key && !fstat(STDOUT_FILENO, &st) && S_ISREG(st.st_mode))
		(void)fchmod(STDOUT_FILENO, st.st_mode & S_IRWXU); /* It may be another user's. */
	if (fwrite(text->data, 1, text->len, stdout) != text->len || fflush(stdout))
		return mesh_fail(err, -errno, "writing the file");
	return 0;
}

static int print_file(struct cli *c, const struct peer_file *f, struct mesh_err *err)
{
	struct buf text = { 0 }, code = { 0 };
	bool qr = flag_bool(c, "qr");

	peer_file_write(f, &text);
	int rc = qr ? draw_code(&text, &code, err) : 0;
	if (!rc)
		rc = print_secret(qr ? &code : &text, f->private_key, err);
	buf_fini_secret(&text);
	buf_fini_secret(&code);
	return rc;
}

static void tell(struct cli *c, const struct peer_file *f)
{
	fprintf(stderr, "Added peer %s, with the endpoint %s.\n", js(f->peer, "Name"), f->endpoint);
	if (!given(c, "endpoint") && jb(f->vpn, "EndpointIsNode"))
		fprintf(stderr,
		        "That is the address of %s alone. A floating IP or a host name would outlast it: "
		        "meshctl vpn enable --endpoint HOST\n",
		        js(f->vpn, "Hostname"));
	if (!f->private_key)
		fprintf(stderr, "Add its private key to the file.\n");
}

/* ---- the peer ------------------------------------------------------------------------------------- */

static int create(struct cli *c, const struct keys *keys, json_t **answer, struct mesh_err *err)
{
	const struct str_list *networks = flag_list(c, "network");
	JSON_CLEAN body =
		json_pack("{s:s,s:s,s:b,s:I,s:[]}", "Name", c->args[0], "PublicKey", keys->public_key, "Server",
	                  flag_bool(c, "server"), "Duration", (json_int_t)flag_int(c, "expires"), "Networks");
	if (!body)
		return mesh_fail(err, MESH_E_INVALID, "the name is not valid UTF-8");

	for (size_t i = 0; i < networks->n; i++)
		json_array_append_new(jo(body, "Networks"), json_string(networks->v[i]));
	return api_post(c, body, answer, err, VPN_PATH "/peers");
}

static bool is_ready(const json_t *vpn, const char *id)
{
	const json_t *peer = list_find(jo(vpn, "Peers"), "ID", id);
	return peer && vpn_admits(vpn, id) && !json_array_size(jo(peer, "Problems"));
}

static int explain(const json_t *vpn, const char *id, struct mesh_err *err)
{
	const json_t *peer = list_find(jo(vpn, "Peers"), "ID", id);
	const char *problem = json_string_value(json_array_get(jo(peer, "Problems"), 0));
	CLEAN_FREE char *trouble = vpn_gateway_trouble(vpn);

	*err = (struct mesh_err){ 0 };
	if (jb(peer, "Expired"))
		problem = "it has expired already";
	return mesh_fail(err, MESH_E_TIMEOUT, "%s", problem ?: trouble);
}

static int await_and_print(struct cli *c, const char *id, const struct keys *keys, struct mesh_err *err)
{
	JSON_CLEAN vpn = NULL;
	int rc = vpn_await(c, is_ready, id, &vpn, err);
	if (rc)
		return rc == MESH_E_TIMEOUT && vpn ? explain(vpn, id, err) : rc;

	const struct peer_file f = {
		.vpn = vpn,
		.peer = list_find(jo(vpn, "Peers"), "ID", id),
		.private_key = keys->private_key,
		.endpoint = given(c, "endpoint") ?: js(vpn, "DefaultEndpoint"),
		.dns = !flag_bool(c, "no-dns") && !flag_bool(c, "server"),
	};
	rc = print_file(c, &f, err);
	if (!rc)
		tell(c, &f);
	return rc;
}

/* Without its file the peer would be of no use. */
static int add_with(struct cli *c, const struct keys *keys, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	int rc = create(c, keys, &answer, err);
	if (rc)
		return rc;

	CLEAN_FREE char *id = url_dup(js(answer, "ID"));
	rc = await_and_print(c, id, keys, err);
	if (!rc)
		return 0;

	struct mesh_err ignored = { 0 };
	if (api_delete(c, NULL, &ignored, VPN_PATH "/peers/%s", id))
		return mesh_wrap(err, rc, "peer %s has no file (remove it with meshctl vpn rm %s)", c->args[0],
		                 c->args[0]);
	return mesh_wrap(err, rc, "peer %s was not added", c->args[0]);
}

static int check_flags(struct cli *c, struct mesh_err *err)
{
	const char *endpoint = given(c, "endpoint");
	CLEAN_BUF struct buf text = { 0 }, code = { 0 };

	if (endpoint && !wg_endpoint_is_valid(endpoint))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid endpoint '%.100s': want a host name or an address, without a port", endpoint);
	if (flag_given(c, "expires") && flag_int(c, "expires") <= 0)
		return mesh_fail(err, MESH_E_INVALID, "--expires needs a time above zero, such as 720h");
	if (!flag_bool(c, "qr"))
		return 0;
	if (given(c, "public-key"))
		return mesh_fail(err, MESH_E_INVALID, "--qr needs the private key in the file: leave out --public-key");

	buf_puts(&text, "test");
	return draw_code(&text, &code, err);
}

static int vpn_add(struct cli *c, struct mesh_err *err)
{
	const char *public_key = given(c, "public-key");
	struct keys keys = { 0 };

	int rc = check_flags(c, err);
	if (!rc)
		rc = public_key ? take_key(public_key, &keys, err) : make_keys(&keys, err);
	if (!rc)
		rc = add_with(c, &keys, err);
	free_secret(keys.private_key);
	free(keys.public_key);
	return rc;
}

static const struct flag flags[] = {
	{ "endpoint", 0, F_STR, "host", NULL, "The node, floating IP or host name that the peer calls" },
	{ "expires", 0, F_DURATION, NULL, NULL, "Cut the peer off after this time (720h)" },
	{ "network", 0, F_LIST, "network", NULL, "A network that the peer may reach", "network" },
	{ "no-dns", 0, F_BOOL, NULL, NULL, "Leave the peer's name servers as they are" },
	{ "public-key", 0, F_STR, "key", NULL, "The key of a client that has made its own" },
	{ "qr", 0, F_BOOL, NULL, NULL, "Show the file as a QR code, for a phone" },
	{ "server", 0, F_BOOL, NULL, NULL, "Let tasks call the peer at NAME.vpn.internal; implies --no-dns" },
};
const struct command vpn_add_command = {
	.name = "add",
	.usage = "NAME",
	.summary = "Add a peer, and print its file for WireGuard",
	.more = "The private key is made here and is not stored, so the file cannot be printed again.",
	FLAGS(flags),
	.run = vpn_add,
	.min = 1,
	.max = 1,
	.example = "  meshctl vpn add laptop --network shop_default >laptop.conf\n"
		   "  meshctl vpn add phone --network shop_default --expires 24h --qr",
};
