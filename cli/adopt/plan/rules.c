/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <fnmatch.h>

#include "base/net/ip_addr.h"
#include "cli/adopt/plan/setup.h"

/* The rules that Docker 20.10 to 29 makes for a BRIDGE, firewalld's for Docker's zone, and meshd's, as patterns of fnmatch(3). */
static const char *const generated[] = {
	"* -A DOCKER?(-BRIDGE|-CT|-FORWARD|-INGRESS|-INTERNAL|-ISOLATION-STAGE-?) *",
	"* -A FORWARD -o BRIDGE @(-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT|-j DOCKER) ",
	"* -A FORWARD -i BRIDGE ?(! )-o BRIDGE -j @(ACCEPT|DROP) ",
	"* -t nat -A POSTROUTING -s +([! ]) ! -o BRIDGE -j MASQUERADE ",
	"* -t nat -A POSTROUTING -o BRIDGE -m addrtype --src-type LOCAL -j MASQUERADE ",
	"* -t nat -A POSTROUTING -s +([! ]) -d +([! ]) -p * --dport +([0-9]) -j MASQUERADE ",
	"* -t raw -A PREROUTING -d +([! ]) ! -i BRIDGE *-j DROP ",
	"nft +([! ]) @(docker-|mesh)*",
	"nft +([! ]) firewalld *([! ])@(_docker|_POLICIES|_ZONES)*",
};

static bool is_generated(const char *rule, const char *link)
{
	CLEAN_FREE char *words = xstrdup(rule);
	CLEAN_BUF struct buf text = { 0 };

	for (char *rest = words, *word; (word = strsep(&rest, " "));)
		buf_printf(&text, "%s ", streq(word, link) ? "BRIDGE" : word);
	for (size_t i = 0; i < ARRAY_SIZE(generated); i++)
		if (!fnmatch(generated[i], buf_str(&text), FNM_EXTMATCH))
			return true;
	return false;
}

/* A name that ends in + or * stands for all links that begin so. */
static bool names_link(const char *word, const char *link)
{
	size_t n = strlen(word);

	return n > 1 && strchr("+*", word[n - 1]) ? !strncmp(word, link, n - 1) : streq(word, link);
}

/* A wider range, such as 172.16.0.0/12, also has meshd's tasks. */
static bool names_address_of(const char *word, const json_t *network)
{
	struct ip_addr named, subnet;
	unsigned named_bits, bits;

	if (ip_addr_parse(word, &named, &named_bits))
		return false;
	EACH(config, jo(network, "IPAM.Config"))
		if (!ip_addr_parse(js(config, "Subnet"), &subnet, &bits) && named_bits >= bits &&
		    ip_addr_in_subnet(&named, js(config, "Subnet")))
			return true;
	return false;
}

static bool names_bridge(const char *rule, const char *link, const json_t *network)
{
	CLEAN_FREE char *words = xstrdup(rule);

	for (char *rest = words, *word; (word = strsep(&rest, " \",{}"));) {
		if (names_link(word, link) || names_address_of(word, network))
			return true;
		word[strcspn(word, ":")] = 0; /* the port of a DNAT */
		if (names_address_of(word, network))
			return true;
	}
	return false;
}

void adopt_plan_rules(const json_t *machine, json_t *plan)
{
	EACH(n, jo(machine, "Networks")) {
		CLEAN_FREE char *link = network_bridge(n);
		EACH(rule, link ? jo(machine, "Setup.Rules") : NULL)
			if (names_bridge(js(rule, ""), link, n) && !is_generated(js(rule, ""), link))
				plan_setup(plan, machine, "rule", js(rule, ""), false,
				           "meshd's tasks are not on Docker's bridges, and have other addresses");
	}
}
