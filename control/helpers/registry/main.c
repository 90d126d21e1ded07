/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows the documents from a name to the image's configuration, then fetches the layers that the node lacks. */
#include "base/core/sha256.h"
#include "control/helpers/registry/registry.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "base/core/mem.h"
#include "control/distribution/config.h"
#include "control/distribution/manifest.h"
#include "control/distribution/ref.h"
#include "control/helpers/registry/archive.h"
#include "control/helpers/registry/folder.h"
#include "control/helpers/registry/layers.h"
#include "control/helpers/registry/monitor.h"
#include "control/helpers/registry/post.h"
#include "control/helpers/registry/push.h"

#define MAX_INDEXES 4
#define ACCEPT                                                                                                         \
	"Accept: application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, " \
	"application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json"

static struct {
	struct folder_config folder;
	char want[3][32];
	struct client_config client;
} opt;

static struct client client;

/* ---- documents -------------------------------------------------------------------------------- */

/* Reads a document from the node's images, if one has it. kind: "manifests", or "blobs" for a configuration. */
static bool read_stored(const char *kind, const char *digest, struct buf *out)
{
	return registry_is_digest(digest) &&
	       monitor_get(streq(kind, "blobs") ? REQUEST_STORED_CONFIG : REQUEST_STORED_MANIFEST, digest + 7, out);
}

/* Writes the document's digest to hex. digest: what it must be; NULL: any. */
static int check(const char *kind, const char *digest, const struct buf *document, char hex[72], struct mesh_err *err)
{
	bool index;
	sha256_text(document->data, document->len, hex);
	if (digest && !streq(digest, hex))
		return mesh_fail(err, MESH_E_CORRUPT, "registry %s: %.19s does not match its digest", client.host,
		                 digest);
	return streq(kind, "blobs") ? 0 : image_document_read((char *)document->data, document->len, &index, err);
}

/* Gets a manifest, an index or a configuration that another document names. Writes its digest to hex. */
static int get(const char *kind, const char *digest, struct buf *out, char hex[72], struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", kind, digest);
	const char *accept = streq(kind, "manifests") ? ACCEPT : NULL;
	int rc;
	if (read_stored(kind, digest, out))
		return check(kind, digest, out, hex, err);
	do {
		rc = client_get(&client, path, accept, DOCUMENT_BYTES_MAX, out, NULL, err);
		if (!rc)
			rc = check(kind, digest, out, hex, err);
	} while (rc && client_leave_mirror(&client, err));
	return rc;
}

/*
 * Gets the document of a name. Docker Hub counts each GET of a manifest as a pull, so a HEAD asks first whether the node
 * has the document.
 */
static int get_first(const char *digest, const char *tag, struct buf *out, char hex[72], char type[96],
                     struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("manifests/%s", digest ? digest : tag);
	bool lacks = digest && !read_stored("manifests", digest, out);
	int rc;
	do {
		rc = lacks ? 0 : client_head(&client, path, ACCEPT, DOCUMENT_BYTES_MAX, out, type, hex, err);
		if (!rc && (lacks || (*hex && !read_stored("manifests", digest ? digest : hex, out))))
			rc = client_get(&client, path, ACCEPT, DOCUMENT_BYTES_MAX, out, type, err);
		if (!rc)
			rc = check("manifests", digest, out, hex, err);
	} while (rc && client_leave_mirror(&client, err));
	return rc;
}

/* Member "blobs/sha256/HEX" -> "sha256:HEX". */
static char *digest_of(const char *member)
{
	return xasprintf("sha256:%s", strrchr(member, '/') + 1);
}

/*
 * Follows the indexes to the manifest of the platform asked for. Keeps every document, and prints the digest of the
 * first.
 */
static int find_manifest(const char *digest, const char *tag, struct buf *out, char hex[72], struct mesh_err *err)
{
	CLEAN_FREE char *next = NULL;
	char type[96];
	bool index = true;
	int rc = 0;
	for (int depth = 0; !rc && index; depth++) {
		struct image_index x = { 0 };
		if (depth > MAX_INDEXES)
			return mesh_fail(err, MESH_E_INVALID, "its indexes lead nowhere");
		rc = depth ? get("manifests", next, out, hex, err) : get_first(digest, tag, out, hex, type, err);
		if (!rc)
			rc = monitor_put(REQUEST_PUT_DOCUMENT, out, err);
		if (!rc)
			rc = image_document_read((char *)out->data, out->len, &index, err);
		if (!rc && !depth)
			printf("%s\n", hex);
		if (!rc && index)
			rc = image_index_read((char *)out->data, out->len, &x, err);
		const struct image_pointer *p = !rc && index ? image_index_pick(&x, opt.want, err) : NULL;
		if (!rc && index && !p)
			rc = MESH_E_VERSION; /* complain() has the text for it */
		free(next);
		next = p ? digest_of(p->member) : NULL;
		image_index_clear(&x);
	}
	return rc;
}

/* ---- pull ------------------------------------------------------------------------------------- */

static bool node_has(const char *digest)
{
	return registry_is_digest(digest) && monitor_ask(REQUEST_HAS, digest + 7, 0, NULL, NULL) == 1;
}

/* The layers of an image that the node lacks, each once. */
static int missing(const struct image_parts *p, const struct image_config *c, const char *id, struct fetch *out,
                   size_t *n, struct mesh_err *err)
{
	if (c->layers.n != p->layers.n)
		return mesh_fail(err, MESH_E_INVALID, "the image's configuration has %zu layers, its manifest %zu",
		                 c->layers.n, p->layers.n);
	bool whole = node_has(id);
	for (size_t i = 0; i < p->layers.n && !whole; i++) {
		const char *hex = strrchr(p->layers.v[i], '/') + 1;
		bool known = false;
		for (size_t k = 0; k < *n; k++)
			known |= streq(out[k].hex, hex);
		if (!known && node_has(c->layers.v[i])) {
			fprintf(stderr, "%.12s: Already exists\n", hex);
		} else if (!known) {
			snprintf(out[*n].hex, sizeof(out->hex), "%s", hex);
			out[(*n)++].size = p->sizes[i];
		}
	}
	return 0;
}

static void on_begun(void)
{
	fprintf(stderr, REGISTRY_READY "\n");
}

static int fetch_image(const struct image_parts *p, struct mesh_err *err)
{
	struct image_config c = { 0 };
	CLEAN_BUF struct buf config = { 0 };
	struct fetch *v = xcalloc(p->layers.n + 1, sizeof(*v));
	char id[72];
	size_t n = 0;
	CLEAN_FREE char *digest = digest_of(p->config);
	int rc = get("blobs", digest, &config, id, err);
	if (!rc)
		rc = monitor_put(REQUEST_PUT_CONFIG, &config, err);
	if (!rc)
		rc = image_config_parse((char *)config.data, config.len, &c, err);
	if (!rc)
		rc = missing(p, &c, id, v, &n, err);
	if (!rc && n)
		rc = layers_fetch(&client, v, n, on_begun, err);
	image_config_clear(&c);
	free(v);
	return rc;
}

static int pull(const char *digest, const char *tag, struct mesh_err *err)
{
	struct image_parts parts = { 0 };
	CLEAN_BUF struct buf manifest = { 0 };
	char hex[72];
	int rc = find_manifest(digest, tag, &manifest, hex, err);
	if (!rc)
		rc = image_manifest_oci((char *)manifest.data, manifest.len, &parts, err);
	if (!rc)
		rc = monitor_put(REQUEST_PUT_MANIFEST, &manifest, err);
	if (!rc)
		rc = fetch_image(&parts, err);
	image_parts_clear(&parts);
	return rc;
}

/* ---- inspect ---------------------------------------------------------------------------------- */

static int image_platform(const struct buf *manifest, struct mesh_err *err)
{
	struct image_parts parts = { 0 };
	struct image_config c = { 0 };
	CLEAN_BUF struct buf config = { 0 };
	char id[72];
	int rc = image_manifest_oci((char *)manifest->data, manifest->len, &parts, err);
	CLEAN_FREE char *digest = rc ? NULL : digest_of(parts.config);
	if (!rc)
		rc = get("blobs", digest, &config, id, err);
	if (!rc)
		rc = image_config_parse((char *)config.data, config.len, &c, err);
	if (!rc && c.os && c.architecture)
		printf("%s %s\n", c.os, c.architecture);
	image_config_clear(&c);
	image_parts_clear(&parts);
	return rc;
}

static int inspect(const char *digest, const char *tag, struct mesh_err *err)
{
	struct image_index x = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	char hex[72], type[96];
	bool index;
	int rc = get_first(digest, tag, &b, hex, type, err);
	if (!rc)
		rc = image_document_read((char *)b.data, b.len, &index, err);
	if (!rc)
		printf("%s %s %zu\n", hex, *type ? type : "application/octet-stream", b.len);
	if (!rc)
		rc = index ? image_index_read((char *)b.data, b.len, &x, err) : image_platform(&b, err);
	for (size_t i = 0; i < x.n && !rc; i++)
		if (x.v[i].os && x.v[i].architecture && !streq(x.v[i].os, "unknown"))
			printf("%s %s\n", x.v[i].os, x.v[i].architecture);
	image_index_clear(&x);
	return rc;
}

/* ---- digest ----------------------------------------------------------------------------------- */

static char too_late[400];

static void on_alarm(int)
{
	(void)!write(STDERR_FILENO, too_late, strlen(too_late)); /* the exit status tells the failure, too */
	_exit(1);
}

/* The alarm bounds all steps together: name lookup, token, redirects and further tries. */
static int print_digest(const char *digest, const char *tag, struct mesh_err *err)
{
	CLEAN_BUF struct buf manifest = { 0 };
	char hex[72], type[96];
	int rc;
	CLEAN_FREE char *path = xasprintf("manifests/%s", digest ? digest : tag);
	snprintf(too_late, sizeof(too_late), REGISTRY_ERROR " %d registry %s gave no digest within %d s\n",
	         MESH_E_TIMEOUT, client.host, REGISTRY_DIGEST_S);
	signal(SIGALRM, on_alarm);
	alarm(REGISTRY_DIGEST_S);
	do {
		rc = client_head(&client, path, ACCEPT, DOCUMENT_BYTES_MAX, &manifest, type, hex, err);
		if (!rc && !*hex)
			rc = check("manifests", digest, &manifest, hex, err);
	} while (rc && client_leave_mirror(&client, err));
	if (!rc)
		printf("%s\n", hex);
	return rc;
}

/* ---- push ------------------------------------------------------------------------------------- */

static int push(const char *digest, const char *tag, struct mesh_err *err)
{
	return push_image(&client, digest ? digest : tag, err);
}

/* ---- login ------------------------------------------------------------------------------------ */

static int login(const char *, const char *, struct mesh_err *err)
{
	struct buf answer = { 0 };
	int rc = client_get(&client, "", NULL, DOCUMENT_BYTES_MAX, &answer, NULL, err);
	buf_fini(&answer);
	if (!rc && client.identity)
		fputs(client.identity, stdout);
	return rc == CLIENT_MISSING ? mesh_fail(err, MESH_E_NOT_FOUND, "it is no registry: /v2/ was not found") : rc;
}

/* ---- command line ----------------------------------------------------------------------------- */

static enum cause cause_of(int code, const struct mesh_err *err)
{
	switch (code) {
	case MESH_E_UNAUTHORIZED:
		return CAUSE_REGISTRY_LOGIN;
	case MESH_E_EXHAUSTED:
		return CAUSE_REGISTRY_LIMIT;
	case MESH_E_VERSION:
		return CAUSE_PLATFORM;
	case CLIENT_MISSING:
		return CAUSE_NO_IMAGE;
	default:
		return err->cause ?: code <= MESH_E_NOT_FOUND ? CAUSE_REGISTRY_ERROR : CAUSE_OTHER;
	}
}

/* Docker's text for what went wrong. */
static int complain(const char *ref, bool logs_in, int code, const struct mesh_err *err)
{
	char name[512], text[1400];
	image_ref_familiar(ref, name);
	if (logs_in)
		snprintf(text, sizeof(text), "login at %s failed: %s", client.host, mesh_err_text(err, code));
	else if (client.pushes)
		snprintf(text, sizeof(text), "cannot push %s: %s", name, mesh_err_text(err, code));
	else if (code == MESH_E_UNAUTHORIZED)
		snprintf(text, sizeof(text), "pull access denied for %s: %s", name, err->msg);
	else if (code == MESH_E_VERSION)
		snprintf(text, sizeof(text), "no matching manifest for %s/%s%s%s in the manifest list entries of %s",
		         opt.want[0], opt.want[1], *opt.want[2] ? "/" : "", opt.want[2], name);
	else if (code == CLIENT_MISSING)
		snprintf(text, sizeof(text), "No such image: %s%s%s", name, *err->msg ? ": " : "", err->msg);
	else if (code == MESH_E_NOT_FOUND)
		snprintf(text, sizeof(text), "No such image: %s (%s)", name, err->msg);
	else if (code == MESH_E_RUNTIME || code == MESH_E_EXHAUSTED)
		snprintf(text, sizeof(text), "cannot pull %s: %s", name, err->msg);
	else
		snprintf(text, sizeof(text), "%s", mesh_err_text(err, code));
	fprintf(stderr, CAUSE_LINE "%d\n", cause_of(code, err));
	if (code == MESH_E_EXHAUSTED) /* a registry's limit is no fault of the request */
		code = MESH_E_RUNTIME;
	fprintf(stderr, REGISTRY_ERROR " %d %s%s%s\n",
	        code == MESH_E_VERSION || code == CLIENT_MISSING ? MESH_E_NOT_FOUND : code, text,
	        *client.mirror_failed ? "; before, " : "", client.mirror_failed);
	return 1;
}

static int usage(void)
{
	fprintf(stderr, REGISTRY_ERROR " %d mesh-registry is started by meshd\n", MESH_E_USAGE);
	return 1;
}

static bool read_options(int argc, char **argv)
{
	for (int c; (c = getopt(argc, argv, "a:ik:n:o:m:v:s:M:I:")) > 0;) {
		const char *platform = strchr("omv", c);
		if (c == 'a')
			opt.client.authfile = optarg;
		else if (c == 'i')
			opt.client.insecure = true;
		else if ((c == 'M' || c == 'I') && opt.client.n_mirrors < CLIENT_MIRRORS)
			opt.client.mirrors[opt.client.n_mirrors++] = (struct mirror){ optarg, c == 'I' };
		else if (c == 's')
			opt.folder.store = optarg;
		else if (c == 'k')
			opt.folder.keep = optarg;
		else if (c == 'n')
			opt.folder.have = optarg;
		else if (platform)
			snprintf(opt.want[platform - "omv"], sizeof(opt.want[0]), "%s", optarg);
		else
			return false;
	}
	return true;
}

static const struct command {
	const char *name;
	int min_args; /* after REF */
	int (*run)(const char *digest, const char *tag, struct mesh_err *err);
} commands[] = {
	{ "pull", 1, pull },           { "push", 3, push },   { "inspect", 0, inspect },
	{ "digest", 0, print_digest }, { "login", 0, login },
};

/* Returns in a confined child, unless it fails. args: those after ref. */
static int begin(const struct command *command, const char *ref, char *const *args, struct mesh_err *err)
{
	client.pushes = command->run == push;
	size_t layers = client.pushes ? archive_init(args) : 0;
	opt.folder.ref = ref;
	opt.folder.dir = command->run == pull ? args[0] : NULL;
	int rc = folder_open(&opt.folder, err);
	if (!rc)
		rc = monitor_start(err);
	if (!rc)
		rc = client_init(&client, ref, &opt.client, err);
	if (!rc && client.pushes)
		rc = push_open(args, layers, err);
	if (!rc)
		transport_confine();
	return rc;
}

int main(int argc, char **argv)
{
	struct mesh_err err = { 0 };
	struct rlimit files;
	const struct command *command = NULL;
	closefrom(3);
	if (argc == 2 && streq(argv[1], "post"))
		return post_main();
	for (size_t i = 0; argc > 1 && i < ARRAY_SIZE(commands); i++)
		if (streq(argv[1], commands[i].name))
			command = &commands[i];
	if (!command || !read_options(argc - 1, argv + 1) || argc - optind - 2 < command->min_args)
		return usage();
	argv += optind + 1;
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* meshd deletes DIR when it starts again */
	signal(SIGPIPE, SIG_IGN);               /* a server may close the connection during an upload */
	/* One descriptor for each layer. If the limit stays, an image with very many fails. */
	if (!getrlimit(RLIMIT_NOFILE, &files)) {
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files);
	}
	const char *ref = argv[0], *at = strchr(ref, '@'),
		   *colon = strchr(strrchr(ref, '/') ? strrchr(ref, '/') : ref, ':');
	int rc = begin(command, ref, argv + 1, &err);
	if (!rc)
		rc = command->run(at ? at + 1 : NULL, colon ? colon + 1 : "latest", &err);
	client_fini(&client);
	return rc ? complain(ref, command->run == login, rc, &err) : 0;
}
