/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/plan/probes.h"

#include "base/net/ip_addr.h"

/* ---- what is probed ---- */

static bool is_link_of_containers(const json_t *machine, const char *link)
{
	EACH(n, jo(machine, "Networks")) {
		CLEAN_FREE char *bridge = network_bridge(n);
		if (streq(bridge, link))
			return true;
	}
	return streq(link, "meshvx");
}

static json_t *addresses_of(const json_t *machine, bool only_public)
{
	json_t *all = json_array();
	char link[32], text[IP_ADDR_TEXT_MAX];
	struct ip_addr ip;

	EACH(line, jo(machine, "Addresses"))
		if (sscanf(js(line, ""), "%31s %45s", link, text) == 2 && !ip_addr_parse(text, &ip, NULL) &&
		    !is_link_of_containers(machine, link) && (!only_public || !ip_addr_is_private(&ip)))
			jadd_once(all, ip_addr_format(&ip, text));
	return all;
}

static void add_path(json_t *paths, const char *from, const char *address)
{
	json_array_append_new(paths, json_pack("{s:s,s:s}", "From", from, "Address", address));
}

/* [{From, Address}]. A private address may be another machine's where the user's computer is, unless ssh goes there too. */
static json_t *paths_to(const json_t *machine, const json_t *next)
{
	JSON_CLEAN all = addresses_of(machine, false);
	JSON_CLEAN of_next = addresses_of(next, false);
	JSON_CLEAN outer = addresses_of(machine, true);
	json_t *paths = json_array();

	if (json_array_size(all)) {
		const json_t *in_swarm = list_find(all, "", js(machine, "Info.Swarm.NodeAddr"));
		add_path(paths, js(machine, "Name"), js(in_swarm ?: json_array_get(all, 0), ""));
	}
	EACH(address, all)
		if (!list_find(of_next, "", js(address, "")))
			add_path(paths, js(next, "Name"), js(address, ""));
	EACH(address, jo(machine, "Dialed"))
		jadd_once(outer, js(address, ""));
	EACH(address, outer)
		add_path(paths, "", js(address, ""));
	return paths;
}

static void add_port(json_t *ports, const char *of, int64_t port, const char *protocol, json_t *plan)
{
	JSON_CLEAN entry = json_pack("{s:I,s:s}", "Port", (json_int_t)port, "Of", of);

	if (!streq(protocol, "tcp")) {
		plan_note(plan, "%s: check its UDP ports yourself afterwards, because only TCP can be compared", of);
		return;
	}
	EACH(p, ports)
		if (json_equal(p, entry))
			return;
	json_array_append(ports, entry);
}

static bool runs_on(const json_t *machine, const char *service)
{
	EACH(c, jo(machine, "Containers"))
		if (container_runs(c) && streq(container_service(c), service))
			return true;
	return false;
}

/* [{Port, Of}]. The specs count, because Docker publishes only one of several host ports that have the same target. */
static json_t *ports_of(const json_t *machine, json_t *plan)
{
	json_t *ports = json_array();

	EACH(s, jo(plan, "Services")) {
		CLEAN_FREE char *of = xasprintf("service %s", js(s, "Name"));
		EACH(p, ji(s, "Running") ? jo(s, "Spec.EndpointSpec.Ports") : NULL)
			if (ji(p, "PublishedPort") &&
			    (!streq(js(p, "PublishMode"), "host") || runs_on(machine, js(s, "Name"))))
				add_port(ports, of, ji(p, "PublishedPort"), js(p, "Protocol"), plan);
	}
	EACH(c, jo(machine, "Containers")) {
		CLEAN_FREE char *of = xasprintf("container %s", container_name(c));
		EACH(p, container_runs(c) && !*container_service(c) ? jo(c, "Ports") : NULL)
			if (ji(p, "PublicPort"))
				add_port(ports, of, ji(p, "PublicPort"), js(p, "Type"), plan);
	}
	return ports;
}

static bool is_ipv6(const json_t *probe)
{
	return strchr(js(probe, "Address"), ':');
}

json_t *probes_plan(const json_t *survey, json_t *plan)
{
	const json_t *machines = jo(survey, "Machines");
	json_t *probes = json_array();

	EACH(m, machines) {
		JSON_CLEAN paths = paths_to(m, json_array_get(machines, (m_i + 1) % json_array_size(machines)));
		JSON_CLEAN ports = ports_of(m, plan);
		EACH(port, ports) {
			CLEAN_FREE char *name = xasprintf("%.0f/tcp", jf(port, "Port"));
			EACH(path, paths) {
				json_t *probe = json_copy(port);
				json_object_update(probe, path);
				jset(probe, "Machine", json_string(js(m, "Name")));
				jset(probe, "Reserved",
				     json_boolean(is_ipv6(probe) && list_find(jo(m, "Reserved"), "", name)));
				json_array_append_new(probes, probe);
			}
		}
	}
	return probes;
}

/* ---- results ---- */

bool probe_is_local(const json_t *probe)
{
	return streq(js(probe, "From"), js(probe, "Machine"));
}

static bool is_served(const json_t *probe)
{
	return jb(probe, "Open") && !jb(probe, "Reserved");
}

static bool same_port(const json_t *a, const json_t *b)
{
	return ji(a, "Port") == ji(b, "Port") && streq(js(a, "Of"), js(b, "Of"));
}

/* Does IPv4 reach the probe's port from where the probe comes? Without a probe by IPv4, nothing speaks against it. */
static bool is_open_by_ipv4(const json_t *probes, const json_t *probe)
{
	bool probed = false;

	EACH(p, probes) {
		if (!same_port(p, probe) || is_ipv6(p) || !streq(js(p, "Machine"), js(probe, "Machine")) ||
		    !streq(js(p, "From"), js(probe, "From")))
			continue;
		if (jb(p, "Open"))
			return true;
		probed = true;
	}
	return !probed;
}

static json_t *row_of(json_t *rows, const json_t *probe)
{
	EACH(row, rows)
		if (same_port(row, probe))
			return row;
	json_t *row = jpick(probe, "Port Of");
	jarray(row, "FromHere");
	jarray(row, "FromNodes");
	json_array_append_new(rows, row);
	return row;
}

void probes_describe(const json_t *probes, json_t *plan)
{
	bool ipv6 = false;

	EACH(n, jo(plan, "Networks"))
		ipv6 |= jb(n, "Ingress") && jb(n, "EnableIPv6");
	EACH(p, probes) {
		json_t *row = row_of(jarray(plan, "Ports"), p);
		if (probe_is_local(p))
			continue;
		if (is_served(p))
			jadd_once(jo(row, *js(p, "From") ? "FromNodes" : "FromHere"), is_ipv6(p) ? "IPv6" : "IPv4");
		if (ipv6 && jb(p, "Open") && jb(p, "Reserved"))
			plan_note(plan,
			          "%s: meshd serves port %.0f by IPv6 too, which Docker does not. Rules that limit it "
			          "belong into ip6tables as well",
			          js(p, "Of"), jf(p, "Port"));
	}
}

/* A reserved port may become what it is by IPv4, as the plan has said. A machine that reaches itself anew exposes nothing. */
json_t *probes_changed(const json_t *before, const json_t *now)
{
	json_t *changed = json_array();

	EACH(p, now) {
		const json_t *was = json_array_get(before, p_i);
		bool expected = probe_is_local(p) || (jb(was, "Open") && is_open_by_ipv4(before, p));
		if (jb(p, "Open") ? !is_served(was) && !expected : is_served(was))
			json_array_append_new(changed, jpick(p, "Port Of Machine Address From Open"));
	}
	return changed;
}

char *probe_change_format(const json_t *probe)
{
	return xasprintf("port %.0f of %s has %s on %s: at %s, from %s", jf(probe, "Port"), js(probe, "Of"),
	                 jb(probe, "Open") ? "opened" : "closed", js(probe, "Machine"), js(probe, "Address"),
	                 *js(probe, "From") ? js(probe, "From") : "this computer");
}
