/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/volume_options.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "base/core/buf.h"
#include "base/core/mem.h"

static const char *get(const struct str_map *options, const char *key)
{
	const char *v = smap_get(options, key);
	return v ? v : "";
}

/* The value of "key=" in a comma-separated list; NULL: the list has no such key. */
static const char *word_value(const char *words, const char *key, size_t *len)
{
	size_t n = strlen(key);
	for (const char *p = words; p && *p; p += *p == ',') {
		size_t all = strcspn(p, ",");
		if (all >= n && strncmp(p, key, n) == 0 && (all == n || key[n - 1] == '=')) {
			*len = all - n;
			return p + n;
		}
		p += all;
	}
	return NULL;
}

int volume_options_check(const struct str_map *options, struct mesh_err *err)
{
	for (size_t i = 0; i < options->n; i++) {
		const char *key = options->v[i].key;
		if (!streq(key, "type") && !streq(key, "device") && !streq(key, "o"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "invalid option: \"%.60s\" (the driver local has type, device "
			                 "and o)",
			                 key);
	}
	if (options->n && !*get(options, "device"))
		return mesh_fail(err, MESH_E_INVALID, "missing required option: \"device\"");
	return 0;
}

enum volume_kind volume_kind_of(const struct str_map *options)
{
	const char *type = get(options, "type"), *o = get(options, "o");
	size_t n;
	if (!*get(options, "device") && !*type)
		return VOLUME_PLAIN;
	bool bind = word_value(o, "bind", &n) || word_value(o, "rbind", &n) || !*type || streq(type, "none");
	return bind ? VOLUME_BIND : VOLUME_MOUNTED;
}

bool volume_has_flag(const struct str_map *options, const char *flag)
{
	size_t n;
	return word_value(get(options, "o"), flag, &n);
}

bool volume_is_tmpfs(const struct str_map *options)
{
	return streq(get(options, "type"), "tmpfs");
}

bool volume_options_same(const struct str_map *a, const struct str_map *b)
{
	for (size_t i = 0; i < a->n; i++)
		if (!streq(a->v[i].value, get(b, a->v[i].key)))
			return false;
	return a->n == b->n;
}

static bool is_address(const char *s)
{
	struct in6_addr a;
	return inet_pton(AF_INET, s, &a) == 1 || inet_pton(AF_INET6, s, &a) == 1;
}

/* "nfs" for nfs and nfs4, "cifs" for cifs and smb3; "" for what has no server. */
static const char *family(const struct str_map *options)
{
	const char *type = get(options, "type");
	return starts_with(type, "nfs") ? "nfs" : streq(type, "cifs") || streq(type, "smb3") ? "cifs" : "";
}

/* The server that the device names: "//server/share", "server:/export". */
static size_t device_server(const struct str_map *options, const char **at)
{
	const char *device = get(options, "device");
	bool cifs = streq(family(options), "cifs");
	*at = device + (cifs && starts_with(device, "//") ? 2 : 0);
	const char *end = cifs ? strchr(*at, '/') : strstr(*at, ":/");
	if (!cifs && end && *device == '[' && end[-1] == ']') /* "[fd00::1]:/export" */
		return (size_t)(end - 1 - ++*at);
	return end && (!cifs || *at != device) ? (size_t)(end - *at) : 0;
}

bool volume_server(const struct str_map *options, char name[256])
{
	size_t n = 0;
	const char *at = *family(options) ? word_value(get(options, "o"), "addr=", &n) : NULL;
	if (!at && *family(options))
		n = device_server(options, &at);
	snprintf(name, 256, "%.*s", (int)n, at ? at : "");
	return n && n < 256 && !is_address(name);
}

/* Escapes blanks and backslashes as fstab(5) wants. */
static void put_escaped(struct buf *b, const char *s, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (strchr(" \t\n\\#", s[i]))
			buf_printf(b, "\\%03o", (unsigned char)s[i]);
		else
			buf_put_u8(b, (uint8_t)s[i]);
}

char *volume_fstab(const struct str_map *options, const char *target, const char *address)
{
	const char *device = get(options, "device"), *o = get(options, "o"), *in_device;
	size_t n = 0, host = device_server(options, &in_device);
	const char *addr = word_value(o, "addr=", &n);
	bool nfs = streq(family(options), "nfs"), in_name = *address && !addr && host && !nfs;
	struct buf b = { 0 };
	/* The kernel takes the address of a CIFS server from the device, that of an NFS server from addr=. */
	put_escaped(&b, device, in_name ? (size_t)(in_device - device) : strlen(device));
	if (in_name) {
		put_escaped(&b, address, strlen(address));
		put_escaped(&b, in_device + host, strlen(in_device + host));
	}
	buf_puts(&b, " ");
	put_escaped(&b, target, strlen(target));
	buf_puts(&b, " ");
	put_escaped(&b, get(options, "type"), strlen(get(options, "type")));
	buf_puts(&b, " ");
	if (addr && *address) {
		put_escaped(&b, o, (size_t)(addr - o));
		put_escaped(&b, address, strlen(address));
		put_escaped(&b, addr + n, strlen(addr + n));
	} else {
		put_escaped(&b, *o ? o : "defaults", *o ? strlen(o) : 8);
		if (nfs && !addr && *address)
			buf_printf(&b, ",addr=%s", address);
		else if (nfs && !addr && host) /* the device has an address */
			buf_printf(&b, ",addr=%.*s", (int)host, in_device);
	}
	buf_puts(&b, " 0 0\n");
	char *line = xstrdup(buf_str(&b));
	buf_fini_secret(&b); /* it may have passwords */
	return line;
}
