/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/plan/survey.h"

#include <stdarg.h>

#include "base/net/ip_addr.h"

json_t *jarray(json_t *o, const char *path)
{
	if (!json_is_array(jo(o, path)))
		jset(o, path, json_array());
	return jo(o, path);
}

void jadd_once(json_t *array, const char *text)
{
	if (!list_find(array, "", text))
		json_array_append_new(array, json_string(text));
}

json_t *jpick(const json_t *o, const char *paths)
{
	CLEAN_FREE char *all = xstrdup(paths);
	json_t *picked = json_object();

	for (char *rest = all, *path; (path = strsep(&rest, " "));)
		if (jo(o, path))
			jset(picked, path, json_deep_copy(jo(o, path)));
	return picked;
}

char *jjoin(const json_t *array, const char *path)
{
	struct buf text = { 0 };

	EACH(o, array)
		buf_printf(&text, "%s%s", text.len ? ", " : "", js(o, path));
	return buf_take_str(&text);
}

const char *container_service(const json_t *container)
{
	return js(json_object_get(jo(container, "Labels"), "com.docker.swarm.service.name"), "");
}

const char *container_name(const json_t *container)
{
	const char *name = js(json_array_get(jo(container, "Names"), 0), "");

	return name + (*name == '/');
}

bool container_runs(const json_t *container)
{
	return streq(js(container, "State"), "running") || streq(js(container, "State"), "paused");
}

const json_t *standalone_with_port(const json_t *machine, int64_t port, const char *protocol)
{
	EACH(c, jo(machine, "Containers"))
		EACH(p, *container_service(c) ? NULL : jo(c, "Ports"))
			if (port && ji(p, "PublicPort") == port &&
			    (!protocol || (streq(js(p, "Type"), protocol) && !ip_text_is_loopback(js(p, "IP")))))
				return c;
	return NULL;
}

char *network_bridge(const json_t *network)
{
	const char *name = js(json_object_get(jo(network, "Options"), "com.docker.network.bridge.name"), "");

	if (!streq(js(network, "Driver"), "bridge"))
		return NULL;
	return *name ? xstrdup(name) : xasprintf("br-%.12s", js(network, "Id"));
}

bool task_has_ended(const json_t *task)
{
	static const char *const ends[] = { "complete", "shutdown", "failed", "rejected", "remove", "orphaned" };

	for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
		if (streq(js(task, "Status.State"), ends[i]))
			return true;
	return false;
}

bool spec_is_global(const json_t *spec)
{
	return jo(spec, "Mode.Global") || jo(spec, "Mode.GlobalJob");
}

/* Status.Addr of a manager may be 0.0.0.0 or 127.0.0.1. */
char *node_address(const json_t *node)
{
	const char *addr = js(node, "ManagerStatus.Addr");

	if (*addr == '[')
		return xstrndup(addr + 1, strcspn(addr + 1, "]"));
	return *addr ? xstrndup(addr, strcspn(addr, ":")) : xstrdup(js(node, "Status.Addr"));
}

static MESH_PRINTF(2, 0) void add_line(json_t *lines, const char *fmt, va_list ap)
{
	JSON_CLEAN line = json_vsprintf(fmt, ap); /* NULL if it is not UTF-8 */

	jadd_once(lines, line ? js(line, "") : fmt);
}

void plan_error(json_t *plan, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	add_line(jarray(plan, "Errors"), fmt, ap);
	va_end(ap);
}

void plan_note(json_t *plan, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	add_line(jarray(plan, "Notes"), fmt, ap);
	va_end(ap);
}

void plan_setup(json_t *plan, const json_t *machine, const char *kind, const char *name, bool carried, const char *fmt,
                ...)
{
	json_t *found = NULL;
	va_list ap;

	va_start(ap, fmt);
	JSON_CLEAN text = json_vsprintf(fmt, ap);
	va_end(ap);
	EACH(row, jo(plan, "Setup"))
		if (streq(js(row, "Kind"), kind) && streq(js(row, "Name"), name) &&
		    streq(js(row, "Text"), js(text, "")))
			found = row;
	if (!found) {
		found = json_pack("{s:s,s:b,s:s}", "Kind", kind, "Carried", carried, "Text", js(text, ""));
		jset(found, "Name", json_string(name));
		json_array_append_new(jarray(plan, "Setup"), found);
	}
	jadd_once(jarray(found, "Nodes"), js(machine, "Name"));
}
