/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a container's /etc/hosts and /etc/resolv.conf, as docker writes them. */
#include <string.h>

#include "base/net/ip_addr.h"
#include "base/core/mem.h"
#include "control/agent/oci/parts.h"
#include "control/model/container/container_values.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/task.h"

static void put_text(struct buf *b, const char *before, const char *text, const char *after)
{
	buf_puts(b, before);
	buf_put(b, text, md_line_length(text));
	buf_puts(b, after);
}

/* ---- hosts ---- */

char *oci_full_name(const struct md_task *t, const char *hostname)
{
	const struct md_attachment_spec *at = t->spec.attachment;
	const char *domain = at && at->privileges && at->privileges->domainname ? at->privileges->domainname : "";
	int n = (int)md_line_length(domain);
	return xasprintf("%.*s%s%.*s", (int)md_line_length(hostname), hostname, n ? "." : "", n, domain);
}

char *oci_hosts_line(const char *addr, const char *hostname)
{
	/* A full domain name is followed by its first label. */
	int head = (int)strcspn(hostname, ".");
	int n = (int)strcspn(addr, "/");
	return hostname[head] ? xasprintf("%.*s\t%s %.*s\n", n, addr, hostname, head, hostname)
	                      : xasprintf("%.*s\t%s\n", n, addr, hostname);
}

/* host: "1.2.3.4 name". The address "host-gateway" stands for this node's. */
static void put_extra(struct buf *b, const struct oci_in *in, const char *given)
{
	CLEAN_FREE char *host = xstrndup(given, md_line_length(given));
	size_t n = strcspn(host, " \t");
	bool machine = n == strlen("host-gateway") && !strncmp(host, "host-gateway", n);
	if (machine && in->node_addr && *in->node_addr)
		buf_printf(b, "%s", in->node_addr);
	else
		buf_put(b, host, n);
	buf_printf(b, "\t%s\n", host[n] ? host + n + 1 : "");
}

/*
 * The task's own name gets its addresses on networks where its peers reach it. That excludes the ingress network, which
 * comes last, unless it is the only one. On the host's network it has the machine's entries. The first line for a name
 * counts, so those that the user adds come before them.
 */
char *oci_hosts_text(const struct oci_in *in, const char *hostname)
{
	const struct md_container_spec *c = in->task->spec.container;
	size_t n = in->task->attachments.n;
	struct buf b = { 0 };
	const char *machine = md_task_network(in->task, "host") ? in->hosts : NULL;
	if (!machine)
		buf_puts(&b, "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\n"
		             "ff00::0\tip6-mcastprefix\nff02::1\tip6-allnodes\nff02::2\tip6-allrouters\n");
	for (size_t i = 0; i < c->hosts.n; i++)
		put_extra(&b, in, c->hosts.v[i]);
	if (machine)
		buf_puts(&b, machine);
	for (size_t i = 0; in->joined && i < in->joined->hosts.n; i++)
		put_text(&b, "", in->joined->hosts.v[i], "\n");
	if (n > 1 && md_task_on_ingress(in->task))
		n--;
	for (size_t i = 0; i < n; i++)
		for (size_t k = 0; k < in->task->attachments.v[i].addresses.n; k++) {
			CLEAN_FREE char *line = oci_hosts_line(in->task->attachments.v[i].addresses.v[k], hostname);
			buf_puts(&b, line);
		}
	return buf_take_str(&b);
}

/* ---- resolv.conf ---- */

/* Returns where the words of a line with this keyword begin, or 0. "domain" is an older form of "search". */
static size_t words_at(const char *line, const char *keyword)
{
	size_t k = strcspn(line, " \t\n");
	bool has = k == strlen(keyword) && starts_with(line, keyword);
	bool is_domain = streq(keyword, "search") && k == strlen("domain") && starts_with(line, "domain");
	return (has || is_domain) && (line[k] == ' ' || line[k] == '\t') ? k : 0;
}

/* The words behind a keyword in a resolv.conf's text. Of search lists, the last line counts (resolv.conf(5)). */
static void words_of(const char *text, const char *keyword, struct str_list *out)
{
	for (const char *line = text ? text : ""; *line; line += *line == '\n') {
		size_t end = strcspn(line, "\n"), k = words_at(line, keyword);
		if (k) {
			if (streq(keyword, "search"))
				strs_clear(out);
			for (size_t at = k; at < end;) {
				at += strspn(line + at, " \t\r");
				size_t n = strcspn(line + at, " \t\r\n");
				if (n && at < end) {
					CLEAN_FREE char *word = xstrndup(line + at, n);
					strs_add(out, word);
				}
				at += n;
			}
		}
		line += end;
	}
}

static void put_words(struct buf *b, const char *keyword, const struct str_list *l)
{
	if (!l->n || (l->n == 1 && streq(l->v[0], "."))) /* "--dns-search .": none */
		return;
	buf_puts(b, keyword);
	for (size_t i = 0; i < l->n; i++)
		put_text(b, " ", l->v[i], "");
	buf_puts(b, "\n");
}

bool oci_own_dns(const struct md_container_spec *c)
{
	return c->dns && (c->dns->nameservers.n || c->dns->search.n || c->dns->options.n);
}

/*
 * Does the task ask its name servers itself? The host's network has no resolver at 127.0.0.11. A service without networks
 * has no names to look up there, and needs it only to reach a server on the host's loopback.
 */
static bool asks_directly(const struct oci_in *in, const struct str_list *servers)
{
	bool direct = servers->n && !md_task_standalone(in->task) && !in->task->attachments.n;
	for (size_t i = 0; i < servers->n; i++)
		direct = direct && !ip_text_is_loopback(servers->v[i]);
	return direct || md_task_network(in->task, "host");
}

static void put_servers(struct buf *b, const struct oci_in *in, const struct str_list *own)
{
	CLEAN_STRS struct str_list machine = { 0 };
	words_of(in->resolv_conf, "nameserver", &machine);
	const struct str_list *servers = own->n ? own : &machine;
	for (size_t i = 0; i < servers->n; i++)
		put_text(b, "nameserver ", servers->v[i], "\n");
}

/* The machine's search domains and options, where the task has none of its own. */
char *oci_resolv_text(const struct oci_in *in)
{
	static const struct md_dns_config none;
	const struct md_dns_config *d = in->task->spec.container->dns ? in->task->spec.container->dns : &none;
	struct str_list search = { 0 }, options = { 0 };
	struct buf b = { 0 };
	bool direct = asks_directly(in, &d->nameservers), ndots = false;
	words_of(in->resolv_conf, "search", &search);
	words_of(in->resolv_conf, "options", &options);
	put_words(&b, "search", d->search.n ? &d->search : &search);
	if (direct)
		put_servers(&b, in, &d->nameservers);
	else
		buf_puts(&b, "nameserver 127.0.0.11\n");
	if (d->options.n)
		strs_clear(&options);
	strs_add_all(&options, &d->options);
	for (size_t i = 0; i < options.n; i++)
		ndots |= starts_with(options.v[i], "ndots:");
	if (!ndots && !direct)
		strs_add(&options, "ndots:0");
	put_words(&b, "options", &options);
	strs_clear(&search);
	strs_clear(&options);
	return buf_take_str(&b);
}
