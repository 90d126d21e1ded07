/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/device/device.h"

#include <stdio.h>

#include "base/core/mem.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define NAME_CHARS LETTERS "0123456789_.-"
#define GPUS_MAX 64

bool device_is_cdi(const char *text)
{
	size_t vendor = strspn(text, LETTERS) ? strspn(text, NAME_CHARS) : 0;
	if (!vendor || text[vendor] != '/')
		return false;
	const char *kind = text + vendor + 1, *name = kind + strspn(kind, NAME_CHARS);
	return name > kind && name[0] == '=' && name[1] && !name[1 + strspn(name + 1, NAME_CHARS ":")];
}

bool device_is_access(const char *text)
{
	return *text && !text[strspn(text, "rwm")] && strlen(text) <= 3;
}

bool device_is_rule(const char *text)
{
	char type[2], major[11], minor[11];
	int end = 0;
	(void)sscanf(text, "%1[abc] %10[0-9*]:%10[0-9*] %n", type, major, minor, &end);
	return end && device_is_access(text + end) && (streq(major, "*") || !strchr(major, '*')) &&
	       (streq(minor, "*") || !strchr(minor, '*'));
}

/* Paths under /dev/disk/by-path have colons, so only ":/" separates the two paths. */
static int parse_file(const char *text, struct device *out, struct mesh_err *err)
{
	char *last = strrchr(out->name, ':');
	bool access = last && !last[1 + strspn(last + 1, LETTERS)];
	out->access = xstrdup(access ? last + 1 : "rwm");
	if (access)
		*last = '\0';
	char *second = strstr(out->name, ":/");
	if (second)
		*second++ = '\0';
	out->container = xstrdup(second ? second : out->name);
	if (!device_is_access(out->access))
		return mesh_fail(err, MESH_E_INVALID,
		                 "device \"%.200s\": \"%.20s\" is neither an absolute path nor letters of rwm", text,
		                 out->access);
	return 0;
}

int device_parse(const char *text, struct device *out, struct mesh_err *err)
{
	*out = (struct device){ .name = xstrdup(text) };
	if (strchr(text, ','))
		return mesh_fail(err, MESH_E_INVALID, "device \"%.200s\": a comma cannot be part of it", text);
	if (*text == '/')
		return parse_file(text, out, err);
	out->kind = device_is_cdi(text) ? DEVICE_CDI : DEVICE_RULE;
	if (out->kind == DEVICE_CDI || device_is_rule(text))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "device \"%.200s\" is none of /PATH[:/PATH][:rwm], a CDI name such as nvidia.com/gpu=all, "
	                 "a rule such as \"c 188:* rw\"",
	                 text);
}

void device_fini(struct device *d)
{
	free(d->name);
	free(d->container);
	free(d->access);
	*d = (struct device){ 0 };
}

void device_list_split(const char *list, struct str_list *out)
{
	for (const char *p = list ? list : ""; *(p += strspn(p, ", \n"));) {
		size_t n = strcspn(p, ",");
		CLEAN_FREE char *part = xstrndup(p, n);
		for (size_t end = n; strchr(" \n", part[end - 1]); end--)
			part[end - 1] = '\0';
		strs_add(out, part);
		p += n;
	}
}

char *device_list_join(const struct str_list *devices)
{
	struct buf b = { 0 };
	for (size_t i = 0; i < devices->n; i++)
		buf_printf(&b, "%s%s", i ? "," : "", devices->v[i]);
	return buf_take_str(&b);
}

static int add_name(struct str_list *out, const char *kind, const char *id, struct mesh_err *err)
{
	CLEAN_FREE char *name = xasprintf("%s%s", kind, id);
	if (!device_is_cdi(name))
		return mesh_fail(err, MESH_E_INVALID, "\"%.200s\" is no CDI name such as nvidia.com/gpu=0", name);
	strs_add(out, name);
	return 0;
}

int device_request_names(const struct device_request *r, struct str_list *out, struct mesh_err *err)
{
	bool nvidia = streq(r->driver, "nvidia") || (streq(r->driver, "") && r->gpu);
	const char *kind = nvidia ? "nvidia.com/gpu=" : streq(r->driver, "amd") ? "amd.com/gpu=" : "";
	int rc = 0;
	if (!*kind && !streq(r->driver, "cdi"))
		return mesh_fail(
			err, MESH_E_UNSUPPORTED,
			"could not select device driver \"%.40s\": name cdi, nvidia or amd, or the capability gpu",
			r->driver);
	if (r->count > 0 && r->ids.n)
		return mesh_fail(err, MESH_E_INVALID, "a device request has either a count or device ids");
	if (!*kind && !r->ids.n)
		return mesh_fail(err, MESH_E_INVALID,
		                 "the device driver cdi needs device ids such as nvidia.com/gpu=0");
	if (r->count > GPUS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a device request has at most %d devices, or all", GPUS_MAX);
	for (size_t i = 0; i < r->ids.n && !rc; i++)
		rc = add_name(out, kind, r->ids.v[i], err);
	for (int i = 0; i < r->count && !rc; i++) {
		CLEAN_FREE char *number = xasprintf("%d", i);
		rc = add_name(out, kind, number, err);
	}
	return r->ids.n || r->count > 0 ? rc : add_name(out, kind, "all", err);
}
