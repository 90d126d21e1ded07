/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/transport.h"

#include <dirent.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/os/fs.h"
#include "base/os/sandbox_root.h"
#include "base/core/mem.h"
#include "control/distribution/proxy.h"
#include "control/helpers/shared/jail.h"

#define MAX_BUNDLE (16u << 20)
#define SYSTEM_DIRS "/etc/ssl/certs:/etc/pki/tls/certs"

static const char *variable(const char *name)
{
	const char *value = getenv(name);
	return value && *value ? value : NULL;
}

/* ---- certificates ----------------------------------------------------------------------------- */

/* libcurl knows only the path of the distribution that built it, and meshd's archive takes it to others. */
static const char *find_bundle(void)
{
	static const char *const paths[] = {
		"/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch, Gentoo */
		"/etc/pki/tls/certs/ca-bundle.crt",                  /* Fedora, RHEL */
		"/etc/ssl/ca-bundle.pem",                            /* openSUSE */
		"/etc/pki/tls/cacert.pem",                           /* OpenELEC */
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
		"/etc/ssl/cert.pem",                                 /* Alpine */
	};
	const char *named = variable("SSL_CERT_FILE");
	for (size_t i = 0; !named && i < ARRAY_SIZE(paths); i++)
		if (!access(paths[i], R_OK))
			return paths[i];
	return named;
}

static void add_file(struct trust *t, const char *path)
{
	CLEAN_BUF struct buf b = { 0 };
	if (!fs_read(path, MAX_BUNDLE, &b, NULL) && strstr(buf_str(&b), "CERTIFICATE-----"))
		buf_printf(&t->roots, "%s\n", buf_str(&b));
}

/* Adds the files of a directory. For a registry's own, these are *.crt, and a client's *.cert with its *.key. */
static void add_directory(struct trust *t, const char *dir, bool of_registry)
{
	CLEAN_DIR DIR *d = opendir(dir);
	for (struct dirent *e; d && (e = readdir(d));) {
		const char *end = strrchr(e->d_name, '.');
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, e->d_name);
		if (of_registry ? streq(end, ".crt") : e->d_name[0] != '.') {
			add_file(t, path);
		} else if (of_registry && streq(end, ".cert") && !t->cert.len) {
			CLEAN_FREE char *key = xasprintf("%.*s.key", (int)(strlen(path) - 5), path);
			if (!fs_read(path, MAX_BUNDLE, &t->cert, NULL))
				(void)fs_read(key, MAX_BUNDLE, &t->key, NULL); /* libcurl reports a missing key */
		}
	}
}

void trust_init(struct trust *t, const char *host)
{
	const char *named = variable("SSL_CERT_DIR");
	CLEAN_FREE char *docker = xasprintf("/etc/docker/certs.d/%s", host),
			*podman = xasprintf("/etc/containers/certs.d/%s", host),
			*dirs = xstrdup(named ? named : SYSTEM_DIRS);
	*t = (struct trust){ .bundle = xstrdup(find_bundle()) };
	add_directory(t, docker, true);
	add_directory(t, podman, true);
	/* OpenSSL itself finds only those files of a directory that are named by a hash. */
	for (char *rest = dirs, *dir; (named || !t->bundle) && (dir = strsep(&rest, ":"));)
		add_directory(t, dir, false);
	if (t->bundle)
		add_file(t, t->bundle);
}

void trust_fini(struct trust *t)
{
	free(TAKE(t->bundle));
	buf_fini(&t->roots);
	buf_fini(&t->cert);
	buf_fini_secret(&t->key);
}

void trust_apply(const struct trust *t, CURL *h)
{
	struct curl_blob roots = { t->roots.data, t->roots.len, CURL_BLOB_COPY };
	curl_easy_setopt(h, CURLOPT_CAINFO, t->bundle);
	curl_easy_setopt(h, CURLOPT_PROXY_CAINFO, t->bundle);
	if (roots.len) {
		curl_easy_setopt(h, CURLOPT_CAINFO_BLOB, &roots);
		curl_easy_setopt(h, CURLOPT_PROXY_CAINFO_BLOB, &roots);
	}
	if (t->cert.len)
		curl_easy_setopt(h, CURLOPT_SSLCERT_BLOB,
		                 (&(struct curl_blob){ t->cert.data, t->cert.len, CURL_BLOB_COPY }));
	if (t->key.len)
		curl_easy_setopt(h, CURLOPT_SSLKEY_BLOB,
		                 (&(struct curl_blob){ t->key.data, t->key.len, CURL_BLOB_COPY }));
}

/* ---- rights ----------------------------------------------------------------------------------- */

static unsigned left_out;

/* The C library loads the modules of nsswitch.conf at the first lookup, which needs mmap. Some of them ask a daemon. */
void transport_confine(void)
{
	static const struct confine_only only[] = {
		{ "socket", 0, AF_INET },
		{ "socket", 0, AF_INET6 },
		{ "socket", 0, AF_UNIX },
		{ "socket", 0, AF_NETLINK },
		{ "ioctl", 1, FIONREAD },
		{ "ioctl", 1, FIONBIO },
		{ "ioctl", 1, SIOCGIFINDEX }, /* for a name server such as fe80::1%eth0 */
		{ 0 },
	};
	curl_global_init(CURL_GLOBAL_DEFAULT); /* reads OpenSSL's settings */
	sandbox_keep_only_proxies();
	left_out = confine(&(struct confine){
		.name = "mesh-registry",
		.user = CONFINE_REGISTRY,
		.enter_root = jail_enter_network,
		.counts_as_root = true,
		.threads = true,
		.only = only,
		.calls = JAIL_READ_CALLS CONFINE_EPOLL
		"mmap pwrite64 ftruncate flock pipe pipe2 eventfd2 socketpair select pselect6 alarm setitimer "
		"bind connect shutdown sendmmsg getsockname getpeername getsockopt setsockopt "
		"uname getuid geteuid getgid getegid" });
}

const char *transport_hint(CURLcode code)
{
	static_assert(CONFINE_REGISTRY == 65524, "the text names the user");
	bool unreached = code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST ||
	                 code == CURLE_COULDNT_RESOLVE_PROXY || code == CURLE_OPERATION_TIMEDOUT;
	if (!unreached || !left_out || getuid() != CONFINE_REGISTRY)
		return "";
	return "; mesh-registry runs as user 65524, which a firewall must let out";
}

/* ---- servers ---------------------------------------------------------------------------------- */

struct server {
	char *scheme, *host, *port;
};

static bool server_parse(const char *url, struct server *s)
{
	CURLU *u = curl_url();
	bool ok = u && url && !curl_url_set(u, CURLUPART_URL, url, 0) &&
	          !curl_url_get(u, CURLUPART_SCHEME, &s->scheme, 0) && !curl_url_get(u, CURLUPART_HOST, &s->host, 0) &&
	          !curl_url_get(u, CURLUPART_PORT, &s->port, CURLU_DEFAULT_PORT);
	curl_url_cleanup(u);
	return ok;
}

static void server_fini(struct server *s)
{
	curl_free(s->scheme);
	curl_free(s->host);
	curl_free(s->port);
}

char *origin_of(const char *url)
{
	struct server s = { 0 };
	char *origin = server_parse(url, &s) ? xasprintf("%s://%s:%s", s.scheme, s.host, s.port) : NULL;
	server_fini(&s);
	return origin;
}

bool same_origin(const char *a, const char *b)
{
	CLEAN_FREE char *x = origin_of(a), *y = origin_of(b);
	return x && y && !strcasecmp(x, y);
}

const char *proxy_apply(CURL *h, const char *url)
{
	const char *no_proxy = variable("NO_PROXY") ? variable("NO_PROXY") : variable("no_proxy"), *name = NULL;
	struct server s = { 0 };
	bool direct = !server_parse(url, &s) || proxy_bypassed(no_proxy, s.host, s.port),
	     tls = !streq(s.scheme, "http");
	const char *const names[] = { tls ? "HTTPS_PROXY" : "HTTP_PROXY", tls ? "https_proxy" : "http_proxy",
		                      "ALL_PROXY", "all_proxy" };
	server_fini(&s);
	for (size_t i = 0; i < ARRAY_SIZE(names) && !direct && !name; i++)
		name = variable(names[i]) ? names[i] : NULL;
	/* With these two options, libcurl reads no variables itself. */
	curl_easy_setopt(h, CURLOPT_PROXY, name ? variable(name) : "");
	curl_easy_setopt(h, CURLOPT_NOPROXY, "");
	return name;
}
