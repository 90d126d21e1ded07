/* SPDX-License-Identifier: GPL-2.0-or-later */
/* User input that the orchestrator reads: constraints, subnets, addresses of ports, service and network specs. */
#include "base/net/cidr.h"
#include "base/spec/routes/budget.h"
#include "base/spec/routes/route.h"
#include "control/manager/admission/checks.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "tests/support/check_spec.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void as_text(const uint8_t *data, size_t n, struct store *s)
{
	CLEAN_FREE char *text = xstrndup((const char *)data, n);
	struct str_list l = { .v = &text, .n = 1 };
	struct mesh_err err;
	struct cidr c;
	char out[CIDR_TEXT_MAX];
	(void)admission_check_constraints(&l, &err);
	if (!cidr_parse(text, &c)) {
		struct cidr again;
		if (cidr_parse(cidr_format(c, out), &again) || again.base != c.base || again.bits != c.bits)
			abort();
	}
	struct md_network_spec net = { .name = text };
	net.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&net.ipam->configs)->subnet = xstrdup(text);
	(void)admission_check_network(s, &net, &err);
	sch_free(&md_ipam_options_schema, net.ipam);
}

static void as_addresses(const uint8_t *data, size_t n, const char *label)
{
	CLEAN_FREE char *text = xstrndup((const char *)data, n);
	struct str_map labels = { 0 };
	struct str_list addresses = { 0 };
	smap_set(&labels, label, text);
	(void)md_bound_ports_check(text, NULL);
	md_port_addresses(&labels, &(struct md_port){ .published = 80, .target = 80 }, &addresses);
	/* A port is in its own way. */
	if (!md_port_meets(&labels, &(struct md_port){ .published = 80, .target = 80 }, &addresses))
		abort();
	strs_clear(&addresses);
	smap_clear(&labels);
}

/* Names and paths go into the proxy's files, so none that passes has a character with a meaning there. */
static void as_route(const uint8_t *data, size_t n, const char *label)
{
	CLEAN_FREE char *text = xstrndup((const char *)data, n);
	struct str_map labels = { 0 };
	struct mesh_err err;
	struct md_http h;
	smap_set(&labels, MD_LABEL_HTTP_HOST, "a.test");
	smap_set(&labels, label, text);
	bool taken = md_http_parse(&labels, &h, &err) == 0;
	for (size_t i = 0; taken && i < h.hosts.n + h.paths.n; i++)
		for (const char *c = i < h.hosts.n ? h.hosts.v[i] : h.paths.v[i - h.hosts.n]; *c; c++)
			if (*c <= ' ' || *c > '~' || strchr("#\"'\\$%{}[]();,", *c))
				abort();
	if (taken && door_budget_check(&labels, NULL, &err) && !strstr(err.msg, "takes too long"))
		abort();
	md_http_fini(&h);
	smap_clear(&labels);
}

/* The scheduler finds host names without the parser, so both must agree. */
static void as_policy(const uint8_t *data, size_t n)
{
	CLEAN_FREE char *text = xstrndup((const char *)data, n);
	struct str_map labels = { 0 };
	struct md_labels l;
	bool has_hosts = false;

	smap_set(&labels, MD_LABEL_ALLOW_TO, text);
	bool taken = md_labels_parse(&labels, &l, NULL) == 0;
	LIST_EACH(&l.to.part, const struct md_policy_rule, r) {
		has_hosts |= r->host != NULL;
		if (r->host && !door_host_is_valid(r->host))
			abort();
	}
	if (taken && has_hosts != md_has_host_rules(&labels))
		abort();
	md_labels_fini(&l);
	smap_clear(&labels);
}

static void as_specs(const uint8_t *data, size_t n, struct store *s)
{
	struct md_service_spec spec = { 0 };
	struct md_network_spec net = { 0 };
	struct mesh_err err;
	if (!sch_decode(&md_service_spec_schema, &spec, data, n))
		(void)!check_spec(s, &spec, "", &err);
	sch_clear(&md_service_spec_schema, &spec);
	if (!sch_decode(&md_network_spec_schema, &net, data, n))
		(void)admission_check_network(s, &net, &err);
	sch_clear(&md_network_spec_schema, &net);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	struct store *s = store_new();
	as_text(data, n, s);
	as_specs(data, n, s);
	as_policy(data, n);
	as_addresses(data, n, MD_LABEL_PORTS);
	as_addresses(data, n, MD_LABEL_ADDRESSES);
	as_route(data, n, MD_LABEL_HTTP_HOST);
	as_route(data, n, MD_LABEL_HTTP_PATH);
	as_route(data, n, MD_LABEL_HTTP "match.path");
	as_route(data, n, MD_LABEL_HTTP "redirect");
	store_free(s);
	return 0;
}
