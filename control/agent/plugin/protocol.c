/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/protocol.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "base/text/url.h"
#include "base/text/utf8.h"
#include "control/agent/volume/volume_disk.h"
#include "control/model/json.h"

#define MEDIA_TYPE "application/vnd.docker.plugins.v1+json"
#define SOCKET_PATH_MAX 107
#define MOUNTPOINT_MAX 511 /* what struct oci_volume takes */
#define WORDS_MAX 300

/* Docker reads keys in any case, and plugins rely on that. */
static json_t *member(json_t *o, const char *name)
{
	const char *key;
	json_t *v;
	json_object_foreach(o, key, v)
		if (!strcasecmp(key, name))
			return json_is_null(v) ? NULL : v;
	return NULL;
}

static const char *text_of(json_t *o, const char *name)
{
	const char *text = json_string_value(member(o, name));
	return text ? text : "";
}

bool plugin_volume_name_ok(const char *name)
{
	CLEAN_FREE char *copy = name && strlen(name) <= 200 ? xstrdup(name) : NULL;
	for (char *rest = copy, *part; (part = strsep(&rest, "/"));)
		if (!volume_name_ok(part))
			return false;
	return copy;
}

/* ---- spec files ---- */

static bool copy_text(char to[256], const char *text)
{
	return snprintf(to, 256, "%s", text) < 256;
}

/* A path after the port is ignored. */
static bool parse_host(const char *text, struct plugin_address *out)
{
	struct url url = url_parse(text, URL_ADDRESS);
	int usual_port = out->tls ? 443 : 80;
	int port = url.port.p ? url_port(&url) : usual_port;
	if (url.login.p || !url_host_is_plain(&url) || url.name.n >= sizeof(out->host) || port <= 0)
		return false;
	memcpy(out->host, url.name.p, url.name.n);
	out->port = (uint16_t)port;
	return true;
}

static int parse_url(const char *url, struct plugin_address *out, struct mesh_err *err)
{
	const char *path = url_after(url, "unix");
	out->tls = url_after(url, "https");
	if (path && *path == '/' && strlen(path) <= SOCKET_PATH_MAX && copy_text(out->host, path))
		return 0;
	if ((url_is_http(url) || url_after(url, "tcp")) && parse_host(url, out))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "the address must be unix:///PATH (at most %d bytes), tcp://HOST:PORT or https://HOST:PORT",
	                 SOCKET_PATH_MAX);
}

static int parse_json(const void *p, size_t n, struct plugin_address *out, struct mesh_err *err)
{
	json_auto_t *root = json_loadb(p, n, 0, NULL);
	json_t *tls = member(root, "TLSConfig");
	if (!json_is_object(root))
		return mesh_fail(err, MESH_E_INVALID, "the file has no JSON object");
	out->skip_verify = !tls || json_is_true(member(tls, "InsecureSkipVerify"));
	if (!copy_text(out->ca, text_of(tls, "CAFile")) || !copy_text(out->cert, text_of(tls, "CertFile")) ||
	    !copy_text(out->key, text_of(tls, "KeyFile")))
		return mesh_fail(err, MESH_E_INVALID, "a path in TLSConfig is too long");
	int rc = parse_url(text_of(root, "Addr"), out, err);
	if (!rc && out->port && !out->tls && (*out->ca || *out->cert))
		return mesh_fail(err, MESH_E_INVALID, "with certificates, Addr must begin with https://");
	return rc;
}

int plugin_spec_parse(const void *p, size_t n, bool json, struct plugin_address *out, struct mesh_err *err)
{
	*out = (struct plugin_address){ .skip_verify = true };
	if (!n || n > PLUGIN_SPEC_MAX)
		return mesh_fail(err, MESH_E_INVALID, "the file is %s", n ? "too large" : "empty");
	if (json)
		return parse_json(p, n, out, err);
	CLEAN_FREE char *text = xstrndup(p, n);
	for (n = strlen(text); n && isspace((unsigned char)text[n - 1]);)
		text[--n] = '\0';
	return parse_url(text + strspn(text, " \t\r\n"), out, err);
}

/* ---- requests ---- */

void plugin_request_encode(const struct plugin_address *to, const char *method, const char *volume, const char *id,
                           const struct str_map *options, struct buf *out)
{
	struct jw w = jw_begin('{');
	if (volume)
		jw_kstr(&w, "Name", volume);
	if (id)
		jw_kstr(&w, "ID", id);
	if (options) {
		jw_key(&w, "Opts");
		jw_map(&w, options);
	}
	jw_close(&w, '}');
	size_t n = streq(method, "Plugin.Activate") ? 0 : w.b.len;
	buf_printf(out, "POST /%s HTTP/1.1\r\nHost: ", method);
	if (to->port)
		buf_printf(out, strchr(to->host, ':') ? "[%s]:%u" : "%s:%u", to->host, to->port);
	else
		buf_puts(out, "localhost");
	buf_printf(out,
	           "\r\nAccept: " MEDIA_TYPE "\r\nContent-Type: " MEDIA_TYPE
	           "\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n",
	           n);
	buf_put(out, w.b.data, n);
	buf_fini_secret(&w.b);
}

/* ---- answers ---- */

/* The words go into logs and onto terminals, as one line. */
static int refusal(int status, const char *words, size_t n, struct mesh_err *err)
{
	char line[WORDS_MAX + 1] = "";
	n = n ? utf8_span(words, n < WORDS_MAX ? n : WORDS_MAX) : 0;
	for (size_t i = 0; i < n; i++)
		line[i] = iscntrl((unsigned char)words[i]) ? ' ' : words[i];
	while (n && line[n - 1] == ' ')
		line[--n] = '\0';
	return n ? mesh_fail(err, MESH_E_RUNTIME, "%s", line)
	         : mesh_fail(err, MESH_E_RUNTIME, "HTTP status %d", status);
}

static const char *mountpoint_of(json_t *o)
{
	const char *path = text_of(o, "Mountpoint");
	return *path == '/' && strlen(path) <= MOUNTPOINT_MAX && !path_same(path, "/") ? path : "";
}

static int decode_list(json_t *list, struct plugin_answer *out, struct mesh_err *err)
{
	json_t *v;
	size_t i;
	if ((list && !json_is_array(list)) || json_array_size(list) > PLUGIN_VOLUMES_MAX)
		return mesh_fail(err, MESH_E_PROTOCOL, "Volumes is no list of at most %d", PLUGIN_VOLUMES_MAX);
	json_array_foreach(list, i, v) {
		if (!plugin_volume_name_ok(text_of(v, "Name")))
			continue;
		strs_add(&out->names, text_of(v, "Name"));
		strs_add(&out->mountpoints, mountpoint_of(v));
	}
	return 0;
}

int plugin_answer_decode(int status, const void *p, size_t n, struct plugin_answer *out, struct mesh_err *err)
{
	json_auto_t *root = n && n <= PLUGIN_ANSWER_MAX ? json_loadb(p, n, 0, NULL) : NULL;
	json_t *volume = member(root, "Volume"), *implements = member(root, "Implements"), *v;
	const char *words = text_of(root, "Err"), *path = mountpoint_of(volume ? volume : root);
	size_t i;
	if (*words)
		return refusal(status, words, strlen(words), err);
	if (status != 200 || (member(root, "Err") && !json_is_string(member(root, "Err"))))
		return refusal(status, p, n, err);
	if (!json_is_object(root))
		return mesh_fail(err, MESH_E_PROTOCOL, "the answer is no JSON object");
	json_array_foreach(implements, i, v)
		out->volume_driver |= streq(json_string_value(v), "VolumeDriver");
	out->global |= !strcasecmp(text_of(member(root, "Capabilities"), "Scope"), "global");
	out->found |= json_is_object(volume);
	if (*path)
		str_set(&out->mountpoint, path);
	if (!out->status && json_object_size(member(volume, "Status")))
		out->status = json_dumps(member(volume, "Status"), JSON_COMPACT);
	return decode_list(member(root, "Volumes"), out, err);
}

void plugin_answer_fini(struct plugin_answer *a)
{
	free(a->status);
	free(a->mountpoint);
	strs_clear(&a->names);
	strs_clear(&a->mountpoints);
}
