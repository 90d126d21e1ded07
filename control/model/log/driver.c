/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/log/driver.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/text/url.h"
#include "control/model/log/source.h"

#define UNIX_PATH_BYTES 107

const char *const md_log_names[MD_LOG_KIND_MAX] = { "fluentd", "gelf", "journald", "json-file",
	                                            "local",   "none", "syslog" };

/* words: each has one space before and behind it. -1: word is none of them. */
static int word_index(const char *words, const char *word)
{
	size_t n = strlen(word);
	int i = 0;
	for (const char *p = words + 1; *p; p += strcspn(p, " ") + 1, i++)
		if (strcspn(p, " ") == n && !strncmp(p, word, n))
			return i;
	return -1;
}

/* "": not given. */
static const char *option(const struct md_driver *d, const char *key)
{
	const char *value = d ? smap_get(&d->options, key) : NULL;
	return value ? value : "";
}

static int bad(const struct md_driver *d, const char *key, const char *wanted, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID, "log option %s: \"%.100s\" is %s", key, option(d, key), wanted);
}

enum md_log_kind md_log_kind_of(const struct md_driver *d)
{
	int kind = 0;
	if (!d || !d->name || !*d->name)
		return MD_LOG_JSON_FILE;
	while (kind < MD_LOG_KIND_MAX && !streq(d->name, md_log_names[kind]))
		kind++;
	return (enum md_log_kind)kind;
}

bool md_log_sends(enum md_log_kind kind)
{
	return kind == MD_LOG_FLUENTD || kind == MD_LOG_GELF || kind == MD_LOG_JOURNALD || kind == MD_LOG_SYSLOG;
}

/* ---- the node's files ---- */

/* Bytes of "10m", "1g"; "-1" is 0, unlimited. */
static int64_t size_of(const char *s)
{
	static const char units[] = "kmg";
	char *end;
	double v = strtod(s, &end);
	const char *unit = *end ? strchr(units, tolower((unsigned char)*end)) : NULL;
	if (unit)
		v *= 1 << 10 * (unit - units + 1);
	return v > 0 && v <= 1e15 ? (int64_t)v : 0;
}

const char *md_log_limits_prefix(const struct md_driver *d)
{
	return md_log_sends(md_log_kind_of(d)) ? "cache-" : "";
}

int64_t md_log_limits(const struct md_driver *d, int *files)
{
	bool cache = *md_log_limits_prefix(d);
	const char *size = option(d, cache ? "cache-max-size" : "max-size");
	int n = atoi(option(d, cache ? "cache-max-file" : "max-file"));
	*files = n > 0 ? n : 5;
	return *size ? size_of(size) : 10 << 20;
}

/* ---- values: each function leaves *out as it is if the option is not given ---- */

static bool is_number(const char *s, long min, long max, int *out)
{
	char *end;
	long v = strtol(s, &end, 10);
	if (end == s || *end || v < min || v > max)
		return false;
	*out = (int)v;
	return true;
}

static int take_bool(const struct md_driver *d, const char *key, bool *out, struct mesh_err *err)
{
	int i = word_index(" 0 1 f t F T false true FALSE TRUE False True ", option(d, key));
	if (i >= 0)
		*out = i % 2;
	return i < 0 && *option(d, key) ? bad(d, key, "neither true nor false", err) : 0;
}

static int take_duration(const struct md_driver *d, const char *key, int64_t *out, struct mesh_err *err)
{
	if (*option(d, key) && (duration_parse(option(d, key), out, NULL) || *out < 0))
		return bad(d, key, "no duration such as 500ms", err);
	return 0;
}

static int take_count(const struct md_driver *d, const char *key, int *out, struct mesh_err *err)
{
	return *option(d, key) && !is_number(option(d, key), 0, INT32_MAX, out) ? bad(d, key, "no whole number", err)
	                                                                        : 0;
}

/* ---- addresses ---- */

/* "host", "host:514", "[::1]:514", ":514". The host and port that are left out stay as they are in r. */
static bool take_host(const struct url *url, struct md_log_receiver *r)
{
	CLEAN_FREE char *given_port = url_part_dup(url->port);
	int port = r->port;
	if (url->login.p || url->path.n > strlen("/") || url->name.n >= sizeof(r->host))
		return false;
	if (url->name.n && !url_part_is_of(url->name, url->bracketed ? URL_NAME_CHARS ":%" : URL_NAME_CHARS))
		return false;
	if (url->port.p && !is_number(given_port, 1, 65535, &port))
		return false;
	if (url->name.n)
		snprintf(r->host, sizeof(r->host), "%.*s", (int)url->name.n, url->name.p);
	r->port = (uint16_t)port;
	return port != 0;
}

/* schemes: in the order of enum md_log_transport, with "-" for those that the driver does not have. */
static bool take_address(const char *text, const char *schemes, struct md_log_receiver *r)
{
	struct url url = url_parse(text, URL_ADDRESS);
	const char *rest = url.rest.p;
	CLEAN_FREE char *scheme = url_part_dup(url.scheme);
	int transport = word_index(schemes, scheme);
	if (!url.scheme.p || transport < 0 || *scheme == '-')
		return false;
	r->transport = (enum md_log_transport)transport;
	strcpy(r->host, "127.0.0.1");
	if (r->transport < MD_LOG_UNIX)
		return take_host(&url, r);
	snprintf(r->host, sizeof(r->host), "%s", rest);
	return rest[0] == '/' && rest[1] && strlen(rest) <= UNIX_PATH_BYTES;
}

/* ---- the drivers ---- */

static int parse_syslog(const struct md_driver *d, struct md_log_receiver *r, struct mesh_err *err)
{
	const char *address = option(d, "syslog-address"), *facility = option(d, "syslog-facility");
	int format = word_index(" rfc3164 rfc5424 rfc5424micro ", option(d, "syslog-format"));
	int local = word_index(" local0 local1 local2 local3 local4 local5 local6 local7 ", facility);
	r->port = 514;
	if (!take_address(*address ? address : "unix:///dev/log", " udp tcp tcp+tls unix unixgram ", r))
		return bad(d, "syslog-address", "no address such as udp://HOST:514, tcp://, tcp+tls:// or unix:///PATH",
		           err);
	if (r->transport == MD_LOG_UNIX)
		r->transport = MD_LOG_UNIX_ANY;
	r->facility = local >= 0 ? 16 + local
	                         : word_index(" kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ",
	                                      *facility ? facility : "daemon");
	if (r->facility < 0 && !is_number(facility, 0, 23, &r->facility))
		return bad(d, "syslog-facility", "no facility such as daemon or local0", err);
	if (format < 0 && *option(d, "syslog-format"))
		return bad(d, "syslog-format", "none of rfc3164, rfc5424, rfc5424micro", err);
	r->format = (enum md_syslog_format)(format + 1);
	r->ca = option(d, "syslog-tls-ca-cert");
	r->cert = option(d, "syslog-tls-cert");
	r->key = option(d, "syslog-tls-key");
	if (!*r->cert != !*r->key)
		return mesh_fail(err, MESH_E_INVALID,
		                 "log options syslog-tls-cert and syslog-tls-key: give both or none");
	return take_bool(d, "syslog-tls-skip-verify", &r->skip_verify, err);
}

static int parse_gelf(const struct md_driver *d, struct md_log_receiver *r, struct mesh_err *err)
{
	const char *type = option(d, "gelf-compression-type"), *level = option(d, "gelf-compression-level");
	int compression = word_index(" gzip zlib none ", *type ? type : "gzip"), delay_s = 1, tries;
	if (!*option(d, "gelf-address"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "gelf-address is a required parameter: add --log-opt gelf-address=udp://HOST:12201");
	if (!take_address(option(d, "gelf-address"), " udp tcp ", r))
		return bad(d, "gelf-address", "no address such as udp://HOST:12201 or tcp://HOST:12201", err);
	if (r->transport == MD_LOG_TCP && (*type || *level))
		return mesh_fail(err, MESH_E_INVALID, "log driver gelf: compression is only supported on UDP");
	if (r->transport == MD_LOG_UDP &&
	    (*option(d, "gelf-tcp-max-reconnect") || *option(d, "gelf-tcp-reconnect-delay")))
		return mesh_fail(err, MESH_E_INVALID, "log driver gelf: the options gelf-tcp-* are only valid for TCP");
	if (compression < 0)
		return bad(d, "gelf-compression-type", "none of gzip, zlib, none", err);
	r->compression = r->transport == MD_LOG_TCP ? MD_GELF_NONE : (enum md_gelf_compression)compression;
	if (!is_number(*level ? level : "1", -1, 9, &r->level))
		return bad(d, "gelf-compression-level", "no level from -1 to 9", err);
	int rc = take_count(d, "gelf-tcp-reconnect-delay", &delay_s, err);
	r->retry_ns = delay_s * NS_PER_SEC;
	return rc ? rc : take_count(d, "gelf-tcp-max-reconnect", &tries, err);
}

static int parse_fluentd(const struct md_driver *d, struct md_log_receiver *r, struct mesh_err *err)
{
	const char *given = option(d, "fluentd-address");
	CLEAN_FREE char *address = xasprintf("%s%s", url_rest(given) ? "" : "tcp://", given);
	bool async;
	int tries;
	r->port = 24224;
	if (!take_address(address, " - tcp tls unix ", r))
		return bad(d, "fluentd-address", "no address such as HOST:24224, tls://HOST:24224 or unix:///PATH",
		           err);
	bool wrong = take_bool(d, "fluentd-request-ack", &r->ack, err) ||
	             take_bool(d, "fluentd-sub-second-precision", &r->sub_second, err) ||
	             take_bool(d, "fluentd-async", &async, err) || take_count(d, "fluentd-max-retries", &tries, err) ||
	             take_duration(d, "fluentd-retry-wait", &r->retry_ns, err) ||
	             take_duration(d, "fluentd-write-timeout", &r->write_ns, err) ||
	             take_duration(d, "fluentd-read-timeout", &r->read_ns, err) ||
	             take_duration(d, "fluentd-async-reconnect-interval", &r->reconnect_ns, err);
	return wrong ? MESH_E_INVALID : 0;
}

int md_log_receiver_parse(const struct md_driver *d, struct md_log_receiver *out, struct mesh_err *err)
{
	*out = (struct md_log_receiver){
		.kind = md_log_kind_of(d), .ca = "", .cert = "", .key = "", .retry_ns = NS_PER_SEC
	};
	switch (out->kind) {
	case MD_LOG_SYSLOG:
		return parse_syslog(d, out, err);
	case MD_LOG_GELF:
		return parse_gelf(d, out, err);
	case MD_LOG_FLUENTD:
		return parse_fluentd(d, out, err);
	case MD_LOG_JOURNALD:
		out->transport = MD_LOG_UNIXGRAM;
		strcpy(out->host, "/run/systemd/journal/socket");
		return 0;
	default:
		return mesh_fail(err, MESH_E_INVALID, "the log driver has no receiver");
	}
}

/* ---- checks ---- */

bool md_log_option_known(const struct md_driver *d, const char *key)
{
	static const char all[] = " tag labels labels-regex env env-regex mode max-buffer-size cache-disabled "
				  "cache-max-size cache-max-file cache-compress ";
	static const char *const own[MD_LOG_KIND_MAX + 1] = {
		[MD_LOG_FLUENTD] =
			" fluentd-address fluentd-async fluentd-async-connect fluentd-async-reconnect-interval "
			"fluentd-buffer-limit fluentd-max-retries fluentd-request-ack fluentd-retry-wait "
			"fluentd-sub-second-precision fluentd-write-timeout fluentd-read-timeout ",
		[MD_LOG_GELF] = " gelf-address gelf-compression-type gelf-compression-level gelf-tcp-max-reconnect "
				"gelf-tcp-reconnect-delay ",
		[MD_LOG_JSON_FILE] = " max-size max-file compress ",
		[MD_LOG_LOCAL] = " max-size max-file compress ",
		[MD_LOG_SYSLOG] = " syslog-address syslog-facility syslog-format syslog-tls-ca-cert syslog-tls-cert "
				  "syslog-tls-key syslog-tls-skip-verify ",
	};
	const char *more = own[md_log_kind_of(d)];
	return word_index(all, key) >= 0 || (more && word_index(more, key) >= 0);
}

bool md_log_option_ignored(const struct md_driver *d, const char *key)
{
	bool on = true;
	if (word_index(" compress cache-compress cache-disabled ", key) >= 0)
		return take_bool(d, key, &on, NULL) || on;
	return !md_log_option_known(d, key);
}

int md_log_usable(const struct md_driver *d, struct mesh_err *err)
{
	struct md_log_receiver r;
	enum md_log_kind kind = md_log_kind_of(d);
	if (kind == MD_LOG_KIND_MAX)
		return mesh_fail(
			err, MESH_E_INVALID,
			"logger: no log driver named '%.60s' is registered: use json-file, local, none, journald, "
			"syslog, gelf or fluentd; a log shipper takes the files of json-file to other systems",
			d->name);
	int rc = md_log_sends(kind) ? md_log_receiver_parse(d, &r, err) : 0;
	return rc || !md_log_sends(kind) ? rc : md_log_source_check(d, err);
}

/* A node takes a size that it cannot read for no limit. */
static int check_size(const struct md_driver *d, const char *key, struct mesh_err *err)
{
	const char *size = option(d, key);
	return *size && !streq(size, "-1") && !isdigit((unsigned char)size[*size == '.'])
	               ? bad(d, key, "no size such as 10m", err)
	               : 0;
}

static int check_option(const struct md_driver *d, const char *key, struct mesh_err *err)
{
	const char *value = option(d, key);
	if (md_log_sends(md_log_kind_of(d)) && !md_log_option_known(d, key))
		return mesh_fail(err, MESH_E_INVALID, "unknown log opt '%.60s' for %s log driver%s", key, d->name,
		                 word_index(" max-size max-file ", key) < 0
		                         ? ""
		                         : ": cache-max-size and cache-max-file limit the node's copy");
	if (word_index(" max-size cache-max-size max-buffer-size fluentd-buffer-limit ", key) >= 0)
		return check_size(d, key, err);
	if (word_index(" max-file cache-max-file ", key) >= 0 && *value && atoi(value) < 1)
		return bad(d, key, "no number of files", err);
	if (streq(key, "mode") && *value && word_index(" blocking non-blocking ", value) < 0)
		return bad(d, key, "neither blocking nor non-blocking", err);
	return 0;
}

void md_log_faults(const struct md_driver *d, struct str_list *faults)
{
	struct mesh_err err = { 0 };
	if (md_log_usable(d, &err) || (md_log_kind_of(d) != MD_LOG_NONE && md_log_source_check(d, &err)))
		strs_add(faults, err.msg);
	for (size_t i = 0; d && i < d->options.n; i++)
		if (check_option(d, d->options.v[i].key, &err))
			strs_add(faults, err.msg);
}
