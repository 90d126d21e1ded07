/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/config/options.h"

#include <dirent.h>
#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/core/version.h"
#include "base/text/url.h"
#include "control/image/images.h"
#include "control/meshd/config/config_file.h"
#include "control/model/objects/node.h"
#include "control/net/users/tls_listener.h"

#define CONFIG_MAX (1u << 20)

/* build/meshd -> build/mesh-shim; PREFIX/bin/meshd -> PREFIX/libexec/mesh/mesh-shim */
static const char *find_shim(void)
{
	static char path[PATH_MAX];
	char self[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	if (n <= 0)
		return "mesh-shim";
	self[n] = '\0';
	char *slash = strrchr(self, '/');
	*slash = '\0';
	snprintf(path, sizeof(path), "%s/mesh-shim", self);
	if (access(path, X_OK) == 0)
		return path;
	snprintf(path, sizeof(path), "%s/../libexec/mesh/mesh-shim", self);
	return path;
}

static const char *default_socket(const char *run)
{
	static char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s/mesh.sock", run);
	return path;
}

/* Below, the LRU map's free lists of each CPU take most entries; above, a table takes gigabytes. */
#define FLOWS_MIN 1024u
#define FLOWS_MAX 16777216u

static int parse_flows(const char *text, uint32_t *out)
{
	char *end;
	unsigned long n = strtoul(text, &end, 10);

	if (streq(text, "auto"))
		n = 0;
	else if (*text < '0' || *text > '9' || *end || n < FLOWS_MIN || n > FLOWS_MAX)
		return MESH_E_INVALID;
	*out = (uint32_t)n;
	return 0;
}

void options_describe(const struct options *o, struct md_node_description *d)
{
	str_set(&d->hostname, o->hostname);
	smap_set_all(&d->engine.labels, &o->labels);
	if (o->offers.nano_cpus)
		d->resources.nano_cpus = o->offers.nano_cpus;
	if (o->offers.memory_bytes)
		d->resources.memory_bytes = o->offers.memory_bytes;
	for (size_t i = 0; i < o->offers.generic.n; i++)
		sch_copy(&md_generic_schema, LIST_ADD(&d->resources.generic), &o->offers.generic.v[i]);
}

static int parse_label(struct options *o, const char *text, struct mesh_err *err)
{
	const char *eq = strchr(text, '=');
	CLEAN_FREE char *key = eq ? xasprintf("%.*s", (int)(eq - text), text) : NULL;
	if (!eq || eq == text)
		return mesh_fail(err, MESH_E_USAGE, "--label '%s': must be KEY=VALUE", text);
	smap_set(&o->labels, key, eq + 1);
	return 0;
}

/* "ssd=3": three of a kind; "gpu=UUID": one with a name. */
static int parse_generic(struct options *o, const char *text, struct mesh_err *err)
{
	char *end;
	const char *eq = strchr(text, '=');
	errno = 0;
	long long n = eq ? strtoll(eq + 1, &end, 10) : 0;
	if (!eq || eq == text || !eq[1] || n < 0 || (!*end && errno))
		return mesh_fail(err, MESH_E_USAGE, "--node-generic-resource '%s': must be KIND=NUMBER or KIND=NAME",
		                 text);
	char *kind = xasprintf("%.*s", (int)(eq - text), text);
	struct md_generic *g = LIST_ADD(&o->offers.generic);
	if (*end) {
		g->named = XNEW(struct md_named_resource);
		*g->named = (struct md_named_resource){ kind, xstrdup(eq + 1) };
	} else {
		g->discrete = XNEW(struct md_discrete_resource);
		*g->discrete = (struct md_discrete_resource){ kind, n };
	}
	return 0;
}

static int take_engine_socket(struct options *o, const char *text, struct mesh_err *err)
{
	return engine_socket_parse(text, &o->engine_socket)
	               ? 0
	               : mesh_fail(err, MESH_E_USAGE, "--docker-socket '%s': must be auto, tasks or off", text);
}

static int take_data_plane(struct options *o, const char *text, struct mesh_err *err)
{
	if (strcmp(text, "auto") && strcmp(text, "ebpf") && strcmp(text, "nft"))
		return mesh_fail(err, MESH_E_USAGE, "--data-plane '%s': must be auto, ebpf or nft", text);
	o->data_plane = text;
	return 0;
}

static int take_forwarding(struct options *o, const char *text, struct mesh_err *err)
{
	if (strcmp(text, "auto") && strcmp(text, "own") && strcmp(text, "all"))
		return mesh_fail(err, MESH_E_USAGE, "--forwarding '%s': must be auto, own or all", text);
	o->forwarding = text;
	return 0;
}

static int take_switch(bool *on, const char *option, const char *text, struct mesh_err *err)
{
	*on = streq(text, "on");
	return *on || streq(text, "off") ? 0
	                                 : mesh_fail(err, MESH_E_USAGE, "--%s '%s': must be on or off", option, text);
}

static int take_xdp(struct options *o, const char *text, struct mesh_err *err)
{
	return take_switch(&o->xdp, "xdp", text, err);
}

static int take_tcp_shortcut(struct options *o, const char *text, struct mesh_err *err)
{
	return take_switch(&o->tcp_shortcut, "tcp-shortcut", text, err);
}

static int take_public_acme(struct options *o, const char *text, struct mesh_err *err)
{
	return take_switch(&o->public_acme, "public-acme", text, err);
}

static int take_dns_program(struct options *o, const char *text, struct mesh_err *err)
{
	o->acme_dns_program = text;
	return *text == '/' ? 0 : mesh_fail(err, MESH_E_USAGE, "--acme-dns-program '%.200s': must begin with /", text);
}

static int take_flows(struct options *o, const char *text, struct mesh_err *err)
{
	return parse_flows(text, &o->flows) ? mesh_fail(err, MESH_E_USAGE, "--flows '%s': must be %u to %u, or auto",
	                                                text, FLOWS_MIN, FLOWS_MAX)
	                                    : 0;
}

static int take_lifetime(struct options *o, const char *text, struct mesh_err *err)
{
	int64_t ns;
	if (duration_parse(text, &ns, NULL) || ns < 0 || (ns && ns < NS_PER_SEC))
		return mesh_fail(err, MESH_E_USAGE, "--key-lifetime '%s': must be a time such as 720h, or 0", text);
	o->key_lifetime_s = ns / NS_PER_SEC;
	return 0;
}

static int take_cpus(struct options *o, const char *text, struct mesh_err *err)
{
	char *end;
	double n = strtod(text, &end);
	if (*end || !(n >= 0.001 && n <= 1e6))
		return mesh_fail(err, MESH_E_USAGE, "--node-cpus '%s': must be a number such as 2 or 0.5", text);
	o->offers.nano_cpus = (int64_t)(n * 1e9 + 0.5);
	return 0;
}

static uint64_t unit_bytes(const char *unit)
{
	return !strcasecmp(unit, "MB") ? 1000000 : !strcasecmp(unit, "GB") ? 1000000000 : 0;
}

static int take_memory(struct options *o, const char *text, struct mesh_err *err)
{
	char *unit;
	uint64_t n = strtoull(text, &unit, 10), factor = *unit ? unit_bytes(unit) : 1;
	if (!n || !factor || n > (1ull << 50) / factor)
		return mesh_fail(err, MESH_E_USAGE, "--node-memory '%s': must be bytes, or a size such as 500MB or 4GB",
		                 text);
	o->offers.memory_bytes = (int64_t)(n * factor);
	return 0;
}

static int take_min_free(struct options *o, const char *text, struct mesh_err *err)
{
	char *unit;
	unsigned long long n = strtoull(text, &unit, 10);
	uint64_t factor = unit_bytes(unit);
	bool percent = streq(unit, "%"), number = *text >= '0' && *text <= '9';
	o->min_free = (struct min_free){ .given = !streq(text, "auto") };
	if (!o->min_free.given || streq(text, "0"))
		return 0;
	if (!number || (percent ? n > 99 : !factor || n > 1000000))
		return mesh_fail(
			err, MESH_E_USAGE,
			"--min-free '%s': must be a share such as 10%%, a size such as 500MB or 20GB, auto, or 0",
			text);
	o->min_free.percent = percent ? (unsigned)n : 0;
	o->min_free.bytes = n * factor;
	return 0;
}

static int take_keep_images(struct options *o, const char *text, struct mesh_err *err)
{
	o->keep_images_ns = 0;
	if (streq(text, "forever") ||
	    (!duration_parse(text, &o->keep_images_ns, NULL) && o->keep_images_ns >= NS_PER_SEC))
		return 0;
	return mesh_fail(err, MESH_E_USAGE, "--keep-images '%s': must be a time such as 168h, 1s at least, or forever",
	                 text);
}

static int take_mirror(struct options *o, const char *text, struct mesh_err *err)
{
	static const char good[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_~:/[]";
	const char *host = url_is_http(text) ? url_rest(text) : "";
	size_t n = strlen(text);
	if (strchr(text, '@')) /* the text is not shown, since it has a password */
		return mesh_fail(err, MESH_E_USAGE, "--registry-mirror: must not have a user or a password");
	if (strchr(":/", *host) || host[strspn(host, good)] || n > 255)
		return mesh_fail(err, MESH_E_USAGE,
		                 "--registry-mirror '%.200s': must be a URL such as https://mirror.example.com", text);
	if (o->mirrors.n == IMAGES_MIRRORS_MAX)
		return mesh_fail(err, MESH_E_USAGE, "--registry-mirror: at most %d are possible", IMAGES_MIRRORS_MAX);
	while (text[n - 1] == '/')
		n--;
	CLEAN_FREE char *url = xstrndup(text, n);
	strs_add(&o->mirrors, url);
	return 0;
}

static int take_level(struct options *o, const char *text, struct mesh_err *err)
{
	return log_level_parse(text, &o->log_level)
	               ? mesh_fail(err, MESH_E_USAGE, "--log-level '%s': must be debug, info, warn or error", text)
	               : 0;
}

static int take_api(struct options *o, const char *text, struct mesh_err *err)
{
	struct sockaddr_storage at;
	bool plain;
	strs_add(&o->api, text);
	return tls_listener_parse(text, &plain, &at, err);
}

static int take_api_name(struct options *o, const char *text, struct mesh_err *err)
{
	strs_add(&o->api_names, text);
	return *text && strlen(text) < 128
	               ? 0
	               : mesh_fail(err, MESH_E_USAGE, "--api-name '%.200s': must be a name or an address", text);
}

static int take_plugin_dir(struct options *o, const char *text, struct mesh_err *err)
{
	strs_add(&o->plugin_dirs, text);
	return *text == '/' ? 0 : mesh_fail(err, MESH_E_USAGE, "--plugin-dir '%.200s': must begin with /", text);
}

static int take_plugin_timeout(struct options *o, const char *text, struct mesh_err *err)
{
	int64_t ns;
	if (duration_parse(text, &ns, NULL) || ns < NS_PER_SEC)
		return mesh_fail(err, MESH_E_USAGE, "--plugin-timeout '%s': must be a time such as 2m, 1s at least",
		                 text);
	o->plugin_timeout_ms = (uint64_t)(ns / NS_PER_MS);
	return 0;
}

static int take_cdi_dir(struct options *o, const char *text, struct mesh_err *err)
{
	strs_add(&o->cdi_dirs, text);
	return *text == '/' ? 0 : mesh_fail(err, MESH_E_USAGE, "--cdi-spec-dir '%.200s': must begin with /", text);
}

static int take_address_program(struct options *o, const char *text, struct mesh_err *err)
{
	o->address_program = text;
	return *text == '/' ? 0 : mesh_fail(err, MESH_E_USAGE, "--address-program '%.200s': must begin with /", text);
}

#define TEXT(field) offsetof(struct options, field), NULL
const struct option_row option_rows[] = {
	{ "config", "FILE", CONFIG_FILE, "file of options, in lines NAME = VALUE", TEXT(config) },
	{ "state", "DIR", "/var/lib/mesh", "what must survive a reboot", TEXT(state) },
	{ "run", "DIR", "/run/mesh", "what must not", TEXT(run) },
	{ "socket", "PATH", NULL, "API socket (default RUN/mesh.sock)", TEXT(socket) },
	{ "api", "URL", NULL,
	  "API for other machines: tcp://ADDR:2376, on managers, for people with a certificate (meshctl user add); or "
	  "http://127.0.0.1:2375, for anybody on this machine; may be repeated",
	  0, take_api, true },
	{ "api-name", "NAME", NULL,
	  "a name or address by which clients of --api know this machine, besides its own; may be repeated", 0,
	  take_api_name, true },
	{ "docker-socket", "MODE", "auto",
	  "/var/run/docker.sock: auto leads it to the API socket on the host and in tasks that mount it, unless "
	  "another "
	  "engine is there; tasks, only in tasks; off",
	  0, take_engine_socket },
	{ "hostname", "NAME", NULL, "this node's name in the cluster (default: the machine's)", TEXT(hostname) },
	{ "advertise-addr", "ADDR", NULL,
	  "address other nodes reach this one at (default: found from the default route)", TEXT(advertise_addr) },
	{ "data-plane", "DRIVER", "auto", "auto, ebpf or nft", 0, take_data_plane },
	{ "xdp", "MODE", "off", "on: links whose driver can take published ports in by XDP; off", 0, take_xdp },
	{ "tcp-shortcut", "MODE", "on",
	  "on: bulk TCP goes between nodes without a tunnel where that is faster and a probe passes; off", 0,
	  take_tcp_shortcut },
	{ "forwarding", "MODE", "auto",
	  "all: the machine is a router; own: it forwards only for containers; auto: own if forwarding was off", 0,
	  take_forwarding },
	{ "flows", "N", "auto",
	  "connections for which each table of a node has room; auto: by its memory, a million with 8 GB", 0,
	  take_flows },
	{ "key-lifetime", "TIME", "720h",
	  "after which all nodes get new keys for encrypted networks, if this node's is the first to be so old; 0: "
	  "never",
	  0, take_lifetime },
	{ "min-free", "SIZE", "auto",
	  "with less free disk space this node gets no new tasks: 10%, 500MB, 20GB; auto is 5%, 5GB at most; 0: no "
	  "limit",
	  0, take_min_free },
	{ "keep-images", "TIME", "168h",
	  "how long unneeded images and an unused build cache stay, unless the disk fills; forever: none goes", 0,
	  take_keep_images },
	{ "registry-mirror", "URL", NULL,
	  "a registry that is asked for Docker Hub's images before Docker Hub; may be repeated", 0, take_mirror, true },
	{ "address-program", "PATH", NULL,
	  "called with take or release and an address of the cluster when this node begins or ends to hold it, to tell "
	  "a cloud",
	  0, take_address_program },
	{ "public-acme", "MODE", "on",
	  "on: as the leader, ask Let's Encrypt for the certificates of public names unless another directory is "
	  "configured; off",
	  0, take_public_acme },
	{ "acme-dns-program", "PATH", NULL,
	  "on managers: sets the DNS records that prove a wildcard name to an ACME server", 0, take_dns_program },
	{ "runtime", "PROGRAM", "crun", "OCI runtime", TEXT(runtime) },
	{ "haproxy", "PROGRAM", "haproxy", "the proxy for services with the label mesh.http.host", TEXT(haproxy) },
	{ "name", "NAME", "mesh", "mark in names of cgroups and devices", TEXT(name) },
	{ "log-level", "LEVEL", "info", "debug, info, warn or error", 0, take_level },
	{ "label", "KEY=VALUE", NULL, "what engine.labels.KEY is on this node, for placement; may be repeated", 0,
	  parse_label, true },
	{ "node-cpus", "N", NULL, "CPUs that tasks can reserve on this node: 2, 0.5 (default: the machine's)", 0,
	  take_cpus },
	{ "node-memory", "SIZE", NULL,
	  "memory that tasks can reserve on this node: 500MB, 4GB (default: the machine's)", 0, take_memory },
	{ "node-generic-resource", "KIND=N|NAME", NULL,
	  "N of a kind, or one of that name, for --generic-resource; may be repeated", 0, parse_generic, true },
	{ "cdi-spec-dir", "DIR", NULL,
	  "where files describe CDI devices such as GPUs (default /etc/cdi and /var/run/cdi); may be repeated", 0,
	  take_cdi_dir, true },
	{ "plugin-dir", "DIR", NULL,
	  "where volume plugins have sockets or spec files (default: as Docker); may be repeated", 0, take_plugin_dir,
	  true },
	{ "plugin-timeout", "TIME", "2m", "how long a volume plugin may take to answer", 0, take_plugin_timeout },
	{ "metrics-addr", "ADDR:PORT", NULL, "/metrics, /health and /health/PORT there too, for anybody (default off)",
	  TEXT(metrics_addr) },
	{ "shim", "PATH", NULL, "the task shim (default: beside meshd, or its libexec directory)", TEXT(shim) },
};
static_assert(ARRAY_SIZE(option_rows) == OPTION_ROWS, "OPTION_ROWS counts them");

/* Who says what an option is: the first source that names it, alone. */
enum source { NOBODY, ARGUMENTS, ENVIRONMENT, CONFIG };

static int take(struct options *o, size_t row, enum source s, const char *text, struct mesh_err *err)
{
	const struct option_row *r = &option_rows[row];
	if (o->from[row] != NOBODY && o->from[row] != s)
		return 0;
	o->from[row] = s;
	if (r->take)
		return r->take(o, text, err);
	*(const char **)(void *)((char *)o + r->at) = text;
	return 0;
}

static int take_arguments(struct options *o, int argc, char **argv, struct mesh_err *err)
{
	enum { FIRST_ROW = 256, MANUAL = 1000, EXAMPLE, PURGE, FORGET };
	struct option longs[OPTION_ROWS + 7] = { 0 };
	size_t n = 0;
	for (; n < OPTION_ROWS; n++)
		longs[n] = (struct option){ option_rows[n].name, required_argument, NULL, FIRST_ROW + (int)n };
	longs[n++] = (struct option){ "version", no_argument, NULL, 'v' };
	longs[n++] = (struct option){ "help", no_argument, NULL, 'h' };
	longs[n++] = (struct option){ "manual-page", no_argument, NULL, MANUAL };
	longs[n++] = (struct option){ "purge", no_argument, NULL, PURGE };
	longs[n++] = (struct option){ "forget-cluster", no_argument, NULL, FORGET };
	longs[n++] = (struct option){ "config-example", no_argument, NULL, EXAMPLE };
	opterr = 0;
	optind = 1;
	for (int c, rc; (c = getopt_long(argc, argv, "vh", longs, NULL)) != -1;) {
		struct buf text = { 0 };
		if (c == 'v')
			buf_printf(&text, "meshd version %s\n", mesh_version);
		else if (c == 'h')
			options_help(&text);
		else if (c == MANUAL)
			options_manual(&text);
		else if (c == EXAMPLE)
			options_example(&text);
		if (text.len) {
			fwrite(text.data, 1, text.len, stdout);
			buf_fini(&text);
			return 1;
		}
		if (c == PURGE || c == FORGET) {
			*(c == PURGE ? &o->purge : &o->forget_cluster) = true;
			continue;
		}
		if (c < FIRST_ROW)
			return mesh_fail(err, MESH_E_USAGE, "unknown option or missing value: %s (see meshd --help)",
			                 argv[optind - 1]);
		rc = take(o, (size_t)(c - FIRST_ROW), ARGUMENTS, optarg, err);
		if (rc)
			return rc;
	}
	if (optind < argc)
		return mesh_fail(err, MESH_E_USAGE, "unexpected argument '%s' (see meshd --help)", argv[optind]);
	return 0;
}

/* An empty variable counts as none, but MESHD_CONFIG= says that no file is read. */
static int take_environment(struct options *o, struct mesh_err *err)
{
	for (size_t i = 0; i < OPTION_ROWS; i++) {
		char name[OPTION_VARIABLE_MAX];
		options_variable(&option_rows[i], name);
		const char *text = getenv(name);
		if (!text || (!*text && i != 0))
			continue;
		CLEAN_FREE char *copy = option_rows[i].many ? xstrdup(text) : NULL;
		char *rest = copy;
		int rc = 0;
		if (!copy)
			rc = take(o, i, ENVIRONMENT, text, err);
		for (char *one; !rc && copy && (one = strsep(&rest, ","));)
			rc = take(o, i, ENVIRONMENT, one, err);
		if (rc)
			return mesh_wrap(err, rc, "%s", name);
	}
	return 0;
}

static int take_line(void *arg, const struct config_line *line, struct mesh_err *err)
{
	struct options *o = arg;
	for (size_t i = 1; i < OPTION_ROWS; i++) {
		if (!streq(option_rows[i].name, line->name))
			continue;
		bool counts = o->from[i] == NOBODY || o->from[i] == CONFIG;
		if (counts && streq(line->name, "state")) {
			if (!*line->value)
				return mesh_fail(err, MESH_E_USAGE,
				                 "state has no value: name a directory, or remove the line");
			snprintf(o->verbatim_state, sizeof(o->verbatim_state), "%s", line->verbatim);
		}
		return take(o, i, CONFIG, line->value, err);
	}
	return mesh_fail(err, MESH_E_USAGE, "there is no option '%s' (see meshd --help)", line->name);
}

static int take_config(struct options *o, struct mesh_err *err)
{
	static struct buf text; /* options borrow from it */
	const char *path = o->from[0] ? o->config : CONFIG_FILE;
	buf_clear(&text);
	int rc = *path ? fs_read(path, CONFIG_MAX, &text, err) : 0;
	if (rc)
		return rc == -ENOENT && !o->from[0] ? 0 : rc;
	return config_file_parse(&text, path, take_line, o, err);
}

bool options_state_is_argument(const struct options *o)
{
	for (size_t i = 0; i < OPTION_ROWS; i++)
		if (streq(option_rows[i].name, "state"))
			return o->from[i] == ARGUMENTS;
	return false;
}

int options_parse(struct options *o, int argc, char **argv, struct mesh_err *err)
{
	static char hostname[HOST_NAME_MAX + 1];
	*o = (struct options){ 0 };
	int rc = take_arguments(o, argc, argv, err);
	if (!rc)
		rc = take_environment(o, err);
	if (!rc)
		rc = take_config(o, err);
	for (size_t i = 0; i < OPTION_ROWS && !rc; i++)
		if (option_rows[i].value)
			rc = take(o, i, NOBODY, option_rows[i].value, err);
	if (rc)
		return rc;
	if (!o->hostname) {
		if (gethostname(hostname, sizeof(hostname)))
			strcpy(hostname, "localhost");
		o->hostname = hostname;
	}
	if (!o->socket)
		o->socket = default_socket(o->run);
	if (!o->shim)
		o->shim = find_shim();
	return 0;
}
