/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/facts.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/net/cidr.h"
#include "base/core/buf.h"
#include "base/core/mem.h"
#include "cli/core/api.h"
#include "cli/core/units.h"

/* As in control/doctor/findings.c. */
#define CLOCK_WARN_NS (NS_PER_SEC / 2)
#define CLOCK_BAD_NS (5 * NS_PER_SEC)
#define DISK_MIN_KB (300 << 10)
#define DISK_LOW_KB (3 << 20)
#define OLDEST_PEER "0.5.0" /* Later releases work with no node that is older. */
#define PROFILE_PORT 4789   /* The package's profile for ufw and firewalld has the ports of this data path port. */

/* ---- reading ------------------------------------------------------------------------------------- */

static bool is_list(const char *name)
{
	return !strcmp(name, "port") || !strcmp(name, "route") || !strcmp(name, "reach") || !strcmp(name, "source") ||
	       !strcmp(name, "docker");
}

/* Line is "name value". What is no fact, such as a greeting of the login shell, is left out. */
static void take_line(json_t *facts, const char *line, size_t n)
{
	char name[16];
	size_t len = 0;

	while (len < n && line[len] >= 'a' && line[len] <= 'z')
		len++;
	if (!len || len >= sizeof(name) || (len < n && line[len] != ' '))
		return;
	memcpy(name, line, len);
	name[len] = 0;
	len += len < n;
	json_t *value = json_stringn(line + len, n - len); /* NULL when it is not UTF-8 */
	if (!value || strlen(json_string_value(value)) != json_string_length(value)) {
		json_decref(value);
		return;
	}
	if (!is_list(name)) {
		json_object_set_new(facts, name, value);
		return;
	}
	json_t *list = json_object_get(facts, name);
	if (!list)
		json_object_set_new(facts, name, list = json_array());
	json_array_append_new(list, value);
}

int facts_parse(const char *text, size_t n, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN facts = json_object();
	const char *end = text + n;

	while (text < end) {
		const char *line = text, *stop = memchr(text, '\n', (size_t)(end - text));
		stop = stop ? stop : end;
		text = stop + (stop < end);
		if (stop > line && stop[-1] == '\r')
			stop--;
		size_t len = (size_t)(stop - line);
		if (json_object_get(facts, "begin") || (len > 6 && !memcmp(line, "begin ", 6)))
			take_line(facts, line, len);
	}
	if (!*js(facts, "begin") || !*js(facts, "end"))
		return mesh_fail(err, MESH_E_PROTOCOL, "its answer is not whole");
	*out = json_incref(facts);
	return 0;
}

int64_t facts_time(const json_t *facts, const char *name)
{
	const char *text = js(facts, name);
	char *end;
	int64_t s = strtoll(text, &end, 10), ns = 0;

	if (s <= 0 || s > INT64_MAX / NS_PER_SEC - 1)
		return 0;
	if (*end == '.') {
		int64_t unit = NS_PER_SEC / 10;
		for (end++; isdigit((unsigned char)*end) && unit; end++, unit /= 10)
			ns += (*end - '0') * unit;
	}
	return s * NS_PER_SEC + ns;
}

const char *facts_word(const char *fact, int k, char out[FACT_WORD])
{
	for (; k > 0; k--) {
		fact += strcspn(fact, " ");
		fact += *fact == ' ';
	}
	size_t n = strcspn(fact, " ");
	snprintf(out, FACT_WORD, "%.*s", n < FACT_WORD ? (int)n : FACT_WORD - 1, fact);
	return out;
}

/* The first machine does not get the IPv6 address of the login: its daemon prefers IPv4, if there is any. */
const char *facts_address(const json_t *facts, char out[FACT_WORD])
{
	uint32_t addr;
	struct in6_addr addr6;
	const json_t *source = jo(facts, "source");

	facts_word(json_string_value(json_array_get(source, 0)) ?: "", 0, out);
	if (inet_pton(AF_INET6, out, &addr6) == 1)
		return out;
	if (!*out)
		facts_word(js(facts, "login"), 3, out); /* user, client, its port, server, its port */
	if (cidr_parse_addr(out, &addr) || addr >> 24 == 127 || strchr(out, '/'))
		*out = 0;
	return out;
}

/* ---- judging ------------------------------------------------------------------------------------- */

#define add facts_add
bool facts_add(json_t *findings, const char *severity, const char *check, const char *mend, const char *fmt, ...)
{
	char text[512];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	json_t *line = json_string(text); /* may be cut within a character */
	json_array_append_new(findings, json_pack("{s:s,s:s,s:o,s:s}", "Severity", severity, "Check", check, "Text",
	                                          line ? line : json_string(check), "Mend", mend ? mend : ""));
	return strcmp(severity, "error") != 0;
}

/* The release that is installed: below 0 older than ours, above 0 newer. */
static int release_cmp(const json_t *facts, const struct wanted *w)
{
	return strverscmp(js(facts, "release"), w->release);
}

static const char *node_id(const json_t *facts, char out[FACT_WORD])
{
	return facts_word(js(facts, "node"), 1, out);
}

static bool is_member(const json_t *facts, const struct wanted *w)
{
	char id[FACT_WORD];

	return *node_id(facts, id) && json_object_get(w->nodes, id);
}

static bool assess_system(const json_t *f, json_t *out)
{
	int major = 0, minor = 0;
	const char *container = js(f, "container");
	bool ok = true;

	add(out, "ok", "system", NULL, "%s, %s, kernel %s, %s CPUs, %.1f GB of memory", js(f, "os"), js(f, "arch"),
	    js(f, "kernel"), js(f, "cpus"), strtod(js(f, "memory"), NULL) / 1e6);
	(void)sscanf(js(f, "kernel"), "%d.%d", &major, &minor);
	if (major < 6 || (major == 6 && minor < 1) || !*js(f, "btf"))
		add(out, "warning", "kernel", "a newer kernel (Debian 12 has 6.1)",
		    "%s: it gets the slower data plane, with nftables",
		    *js(f, "btf") ? "older than 6.1" : "without type information (BTF)");
	if (!strcmp(js(f, "vxlan"), "no"))
		ok &= add(out, "error", "kernel", "install the distribution's usual kernel, not one for containers",
		          "it has no VXLAN, which joins the machines' networks");
	if (!strcmp(js(f, "cgroup"), "1"))
		ok &= add(out, "error", "cgroups",
		          "add systemd.unified_cgroup_hierarchy=1 to the kernel's command line and reboot",
		          "only version 1 is mounted");
	if (!*js(f, "systemd"))
		ok &= add(out, "error", "system",
		          "install the archive there by hand, and start meshd from your service manager",
		          "systemd does not run there");
	if (*container && strcmp(container, "none"))
		add(out, "warning", "system", "use a real or a virtual machine",
		    "it is a container (%s), which may not be allowed to do what is needed", container);
	return ok;
}

static bool assess_disk(const json_t *f, json_t *out)
{
	long long kb = strtoll(js(f, "disk"), NULL, 10);
	static const char mend[] = "free some space: images and volumes are there";

	if (*js(f, "disk") && kb < DISK_LOW_KB)
		return add(out, kb < DISK_MIN_KB ? "error" : "warning", "disk", mend, "%.1f GB are free in /var/lib",
		           (double)kb / 1e6);
	return true;
}

static bool assess_clock(const struct wanted *w, json_t *out)
{
	int64_t off = (w->offset < 0 ? -w->offset : w->offset) - w->error;

	if (off <= CLOCK_WARN_NS)
		return true;
	return add(out, off > CLOCK_BAD_NS ? "error" : "warning", "clock",
	           "let chrony, systemd-timesyncd or ntpd set the clock: certificates depend on it",
	           "it is %.1f s %s the others'", (double)(w->offset < 0 ? -w->offset : w->offset) / 1e9,
	           w->offset < 0 ? "behind" : "ahead of");
}

static bool assess_ports(const json_t *f, const struct wanted *w, json_t *out)
{
	char port[FACT_WORD], by[FACT_WORD];
	bool ok = true;

	EACH(v, jo(f, "port")) {
		facts_word(json_string_value(v), 0, port);
		facts_word(json_string_value(v), 1, by);
		if (!strcmp(by, "meshd") || *js(f, "node"))
			continue;
		bool needed = w->manager || strcmp(port, "2377/tcp") != 0;
		ok &= add(out, needed ? "error" : "warning", "port", "stop that program, or let it use another port",
		          "%s is used by %s", port, strcmp(by, "-") ? by : "the kernel");
	}
	return ok;
}

static bool assess_others(const json_t *f, json_t *out)
{
	bool swarm = false;

	EACH(v, jo(f, "docker"))
		swarm |= !strcmp(json_string_value(v), "swarm");
	if (swarm)
		return add(out, "error", "docker", "let it leave: docker swarm leave --force",
		           "Docker has a swarm there, on the same ports");
	if (jo(f, "docker"))
		add(out, "ok", "docker", NULL, "Docker Engine runs there, too: both work side by side");
	return true;
}

/* These follow from the data path port: VXLAN, WireGuard, NAT traversal, and WireGuard while keys are renewed. */
static const unsigned udp_offsets[] = { 0, 1, 3, 4 };

static unsigned data_path_port(const struct wanted *w)
{
	return w->data_path_port ?: PROFILE_PORT;
}

static char *tunnel_ports_format(unsigned port, const char *separator)
{
	struct buf text = { 0 };

	buf_printf(&text, "%u/tcp", port);
	for (size_t i = 0; i < ARRAY_SIZE(udp_offsets); i++)
		buf_printf(&text, "%s%u/udp", separator, port + udp_offsets[i]);
	return buf_take_str(&text);
}

char *facts_extra_ports(unsigned port)
{
	if (!port || port == PROFILE_PORT)
		return xstrdup("");
	return tunnel_ports_format(port, " ");
}

/* The fact is "ufw 4789,4790": the firewall, and the UDP ports that our profiles open in it. */
static const char *open_ports(const json_t *f)
{
	const char *space = strchr(js(f, "firewall"), ' ');

	return space ? space + 1 : "";
}

static bool has_open_ports(const json_t *f, const struct wanted *w)
{
	CLEAN_FREE char *open = xasprintf(",%s,", open_ports(f));

	for (size_t i = 0; i < ARRAY_SIZE(udp_offsets); i++) {
		CLEAN_FREE char *port = xasprintf(",%u,", data_path_port(w) + udp_offsets[i]);
		if (!strstr(open, port))
			return false;
	}
	return true;
}

bool facts_firewall_is_outdated(const json_t *facts, const struct wanted *w)
{
	return *open_ports(facts) && !has_open_ports(facts, w);
}

static void assess_firewall(const json_t *f, const struct wanted *w, json_t *out)
{
	char name[FACT_WORD];

	facts_word(js(f, "firewall"), 0, name);
	if (!*name || has_open_ports(f, w))
		return;

	CLEAN_FREE char *tunnels = tunnel_ports_format(data_path_port(w), ", ");
	CLEAN_FREE char *ports = xasprintf("2377/tcp, 7946/tcp, %s", tunnels);
	CLEAN_FREE char *mend = xasprintf("let %s in from the other machines", ports);
	if (!strcmp(name, "nftables"))
		add(out, "warning", "firewall", mend, "rules of nftables or iptables drop what they do not name");
	else if (w->keep_firewall)
		add(out, "warning", "firewall", mend, "%s is active", name);
	else
		add(out, "ok", "firewall", NULL, "%s is active: %s will be opened", name, ports);
}

static bool assess_reach(const json_t *f, json_t *out)
{
	char to[FACT_WORD], how[FACT_WORD], lost[FACT_WORD] = "";
	size_t n = 0;

	EACH(v, jo(f, "reach"))
		if (strcmp(facts_word(json_string_value(v), 1, how), "yes")) {
			facts_word(json_string_value(v), 0, lost);
			n++;
		}
	facts_word(lost, 0, to);
	if (!n)
		return true;
	return add(out, n == json_array_size(jo(f, "reach")) ? "error" : "warning", "network",
	           "open that port there for this machine; a private network needs --advertise-addr",
	           "it cannot connect to the manager at %s", to);
}

/* A route that is wider than the network, and no link, keeps working. */
static bool hides(const char *route, struct cidr network, struct cidr *own)
{
	char text[FACT_WORD], kind[FACT_WORD];

	if (cidr_parse(facts_word(route, 0, text), own) || !cidr_overlap(*own, network))
		return false;
	return !strcmp(facts_word(route, 1, kind), "link") || own->bits >= network.bits;
}

bool facts_assess_networks(const json_t *facts, const json_t *networks, json_t *findings)
{
	char own_text[CIDR_TEXT_MAX];
	struct cidr own, range;
	bool ok = true;

	EACH(n, (json_t *)networks) {
		if (strcmp(js(n, "Scope"), "swarm"))
			continue;
		EACH(c, jo(n, "IPAM.Config")) {
			if (cidr_parse(js(c, "Subnet"), &range))
				continue;
			EACH(r, jo(facts, "route"))
				if (hides(json_string_value(r), range, &own))
					ok &= add(findings, "error", "subnet",
					          "create that network again; it then avoids the ranges of all nodes "
					          "and those given with --subnet",
					          "its own %s overlaps %s of network '%s'", cidr_format(own, own_text),
					          js(c, "Subnet"), js(n, "Name"));
		}
	}
	return ok;
}

bool facts_assess_membership(const json_t *f, const struct wanted *w, json_t *out)
{
	char state[FACT_WORD], id[FACT_WORD];

	facts_word(js(f, "node"), 0, state);
	node_id(f, id);
	if (!*state || !strcmp(state, "inactive"))
		return true;
	if (!strcmp(state, "locked"))
		return add(out, "error", "cluster", "meshctl swarm unlock there", "it is a locked manager");
	if (!w->nodes || is_member(f, w))
		return add(out, "ok", "cluster", NULL, "it is a node already");
	return add(out, "error", "cluster", "meshctl swarm leave --force there ends its part in that one",
	           "it belongs to another cluster");
}

static void assess_name(const json_t *f, const struct wanted *w, json_t *out)
{
	char id[FACT_WORD];
	const char *host = js(f, "host"), *owner = js(w->names, host);

	if (*owner && strcmp(owner, node_id(f, id)))
		add(out, "warning", "name", "hostnamectl set-hostname NAME there, before it joins",
		    "another machine is called %s, too", host);
}

static void assess_release(const json_t *f, const struct wanted *w, json_t *out)
{
	int cmp = release_cmp(f, w);

	if (*js(f, "release"))
		add(out, cmp > 0 ? "warning" : "ok", "release", cmp > 0 ? "use the meshctl of that release" : NULL,
		    "meshd %s is installed%s", js(f, "release"),
		    cmp < 0   ? ": it will be upgraded"
		    : cmp > 0 ? ", which is newer than this meshctl"
		              : "");
}

bool facts_assess(const json_t *facts, const struct wanted *w, json_t *findings)
{
	bool ok = assess_system(facts, findings);

	assess_release(facts, w, findings);
	ok &= facts_assess_membership(facts, w, findings);
	ok &= assess_disk(facts, findings);
	ok &= assess_clock(w, findings);
	assess_firewall(facts, w, findings);
	if (is_member(facts, w))
		return ok;
	assess_name(facts, w, findings);
	ok &= assess_ports(facts, w, findings);
	ok &= assess_others(facts, findings);
	ok &= assess_reach(facts, findings);
	ok &= facts_assess_networks(facts, w->networks, findings);
	return ok;
}

/* node is the answer of /_mesh/node or /_mesh/nodes/ID. Its DataPlane begins with the name of the driver. */
int facts_assess_driver(const json_t *node, struct mesh_err *err)
{
	const char *driver = js(node, "DataPlane");

	if (!strncmp(driver, "none: ", 6))
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "it is a node, but has no data plane: %s. See `journalctl -u meshd` there",
		                 driver + 6);

	if (ji(node, "DriverCause") != CAUSE_BPF_VERIFIER)
		return 0;

	const char *failure = js(node, "DriverFailure");
	return mesh_fail(err, MESH_E_RUNTIME,
	                 "it is a node, but has fallen back to the nft driver: %s. This is a fault of this build of "
	                 "meshd: install another with `meshctl machine upgrade`, and report the verifier's line",
	                 *failure ? failure : driver);
}

/* Compares the release of a version such as "0.5.0+20260301120000.g1a2b3c4" with OLDEST_PEER. */
static int oldest_peer_cmp(const char *version)
{
	CLEAN_FREE char *release = xstrndup(version, strcspn(version, "+"));

	return strverscmp(release, OLDEST_PEER);
}

/* A node that is down does not count. It can get the new release directly, because that opens all earlier states. */
int facts_assess_peers(const json_t *nodes, const char *own, const char *release, struct mesh_err *err)
{
	if (oldest_peer_cmp(release) <= 0)
		return 0;

	EACH(n, nodes) {
		const char *runs = js(n, "Description.Engine.EngineVersion");
		if (streq(js(n, "ID"), own) || streq(js(n, "Status.State"), "down"))
			continue;
		if (*runs && oldest_peer_cmp(runs) < 0)
			return mesh_fail(err, MESH_E_VERSION,
			                 "meshd %s does not work with node %s, which runs %s. First take the cluster "
			                 "to " OLDEST_PEER ", one version at a time: `meshctl machine upgrade --all "
			                 "--package FILE`",
			                 release, js(n, "Description.Hostname"), runs);
	}
	return 0;
}

unsigned facts_work(const json_t *facts, const struct wanted *w)
{
	char firewall[FACT_WORD], state[FACT_WORD];
	unsigned work = 0;

	facts_word(js(facts, "firewall"), 0, firewall);
	facts_word(js(facts, "node"), 0, state);
	if (!*js(facts, "release") || release_cmp(facts, w) < 0)
		work |= WORK_INSTALL;
	if ((!strcmp(firewall, "ufw") || !strcmp(firewall, "firewalld")) && !has_open_ports(facts, w) &&
	    !w->keep_firewall)
		work |= WORK_FIREWALL;
	if (!is_member(facts, w) && (w->nodes || !*state || !strcmp(state, "inactive")))
		work |= WORK_JOIN;
	return work;
}
