/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/plan/setup.h"

#define IN_CONF "in meshd.conf"
#define IN_ENVIRONMENT "put it into meshd's environment"
#define ONLY_DOCKER "it concerns only Docker's engine"

/* Values are never shown, because they may have passwords. */
static const struct setting {
	const char *names; /* of keys and options, between spaces */
	bool carried;
	const char *text;
} settings[] = {
	{ " labels label registry-mirrors registry-mirror node-generic-resources node-generic-resource ", true,
	  IN_CONF },
	{ " insecure-registries insecure-registry ", true, "in /etc/mesh/insecure-registries" },
	{ " data-root graph g ", false, "meshd has its own directory, `state` " IN_CONF },
	{ " dns dns-search dns-opts dns-opt resolv-conf ", false,
	  "tasks get the machine's resolv.conf. Give the services `dns`, `dns_search` or `dns_opt` first" },
	{ " default-ulimits default-ulimit ", false, "tasks get meshd's limits. Give the services `ulimits` first" },
	{ " default-shm-size ", false, "/dev/shm has 64 MB. Give the services `shm_size`" },
	{ " log-driver log-opts log-opt ", false, "meshd keeps the logs itself. Give the services `logging` first" },
	{ " init ", false, "give the services `init` first" },
	{ " no-new-privileges seccomp-profile ", false, "tasks run without it. Give the services `security_opt`" },
	{ " default-runtime runtimes add-runtime ", false, "tasks run with crun, or with `runtime` " IN_CONF },
	{ " proxies http-proxy https-proxy no-proxy ", false, IN_ENVIRONMENT },
	{ " hosts host H tls tlsverify tlscacert tlscert tlskey authorization-plugins authorization-plugin group G ",
	  false, "meshd's API has its own socket, listener and users" },
	{ " metrics-addr ", false, "meshd has other metrics, at `metrics-addr` " IN_CONF },
	{ " cdi-spec-dirs cdi-spec-dir ", false, "use `cdi-spec-dir` " IN_CONF },
	{ " ip iptables ip6tables userland-proxy firewall-backend ", false,
	  "meshd publishes ports itself, on all addresses of the machine" },
	{ " bip bip6 fixed-cidr fixed-cidr-v6 default-address-pools default-address-pool ipv6 mtu ", false,
	  "meshd chooses addresses and the MTU itself, where a network has none" },
	{ " builder config-file containerd debug D exec-opts exec-opt exec-root experimental features feature "
	  "live-restore log-format log-level l max-concurrent-downloads max-concurrent-uploads min-api-version "
	  "pidfile p shutdown-timeout storage-driver s storage-opts storage-opt ",
	  false, ONLY_DOCKER },
};

static void add_setting(const json_t *machine, const char *kind, const char *name, json_t *plan)
{
	CLEAN_FREE char *word = xasprintf(" %s ", name + strspn(name, "-"));
	const struct setting *s = &(const struct setting){ .text = "meshd has no such setting" };

	for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
		if (strstr(settings[i].names, word))
			s = &settings[i];
	plan_setup(plan, machine, kind, name, s->carried, "%s", s->text);
}

static void add_file(const json_t *machine, json_t *plan)
{
	CLEAN_BUF struct buf lines = { 0 };
	const char *key;
	json_t *value;

	EACH(line, jo(machine, "Setup.File"))
		buf_puts(&lines, js(line, ""));
	const char *text = buf_str(&lines) + (starts_with(buf_str(&lines), "\xef\xbb\xbf") ? 3 : 0);
	JSON_CLEAN file = json_loads(text, 0, NULL);
	if (!json_is_object(file) && text[strspn(text, " ")])
		plan_error(plan, "machine %s: daemon.json is not valid, so Docker could not restart: correct it",
		           js(machine, "Name"));
	json_object_foreach(file, key, value)
		add_setting(machine, "daemon.json", key, plan);
}

void adopt_plan_settings(const json_t *machine, json_t *plan)
{
	add_file(machine, plan);
	EACH(argument, jo(machine, "Setup.Arguments")) {
		const char *text = js(argument, "");
		if (*text != '-')
			continue;
		CLEAN_FREE char *name = xstrndup(text, text[1] == '-' ? strcspn(text, "=") : strnlen(text, 2));
		add_setting(machine, "dockerd", name, plan);
	}

	/* Docker lists the loopback by itself, and meshd trusts it too. */
	EACH(range, jo(machine, "Info.RegistryConfig.InsecureRegistryCIDRs"))
		if (!starts_with(js(range, ""), "127.") && !streq(js(range, ""), "::1/128"))
			plan_setup(plan, machine, "insecure registries", js(range, ""), false,
			           "name each as HOST:PORT in /etc/mesh/insecure-registries");
	if (jb(machine, "Proxy"))
		plan_setup(plan, machine, "dockerd", "proxy", false, IN_ENVIRONMENT);
}
