/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/dns/changes.h"

#include <sys/param.h>

#include "control/features/dns/clash.h"
#include "control/features/dns/parse.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "dataplane/state/lookups.h"

#define T dns_change
SCHEMA(SF(1, STR, "Name", name, 0),
       SF(2, STRS, "Values", values, 0),
       SF(3, STR, "Network", network, 0),
       SF(4, BOOL, "Replace", replace, 0));
#undef T

static struct md_dns *edit(struct store_tx *tx)
{
	return store_tx_edit(tx, STORE_DNS, MD_DNS_ID) ?: store_tx_create(tx, STORE_DNS, MD_DNS_ID);
}

static bool has_network(const struct dns_change *c)
{
	return c->network && *c->network;
}

static struct md_record *record_of(const struct md_dns *dns, const char *name, const char *network)
{
	LIST_EACH(&dns->records, struct md_record, r)
		if (streq(r->name, name) && streq(r->network, network))
			return r;
	return NULL;
}

static const struct md_record *any_record_of(const struct md_dns *dns, const char *name)
{
	LIST_EACH(&dns->records, const struct md_record, r)
		if (streq(r->name, name))
			return r;
	return NULL;
}

static struct md_forward *forward_of(const struct md_dns *dns, const char *domain)
{
	LIST_EACH(&dns->forwards, struct md_forward, f)
		if (streq(f->domain, domain))
			return f;
	return NULL;
}

/* The tasks of an older node would ask its upstream servers for the name. */
static int check_nodes(const struct store *s, struct mesh_err *err)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->description.level < STORE_LEVEL_PRIVATE && n->status.state == MD_NODE_READY)
			return mesh_fail(
				err, MESH_E_VERSION,
				"node '%s' runs a version without records and forwarded domains: upgrade it first",
				md_node_name(n));
	return 0;
}

static int check_free(const char *name, struct mesh_err *err)
{
	if (dp_name_is_in(name, DP_VPN_DOMAIN))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the names in " DP_VPN_DOMAIN
		                 " belong to the peers of the VPN: choose another domain");
	return 0;
}

/* ---- records ---- */

static int parse_values(const struct str_list *values, struct md_record *out, struct mesh_err *err)
{
	char address[IP_ADDR_TEXT_MAX], target[DP_NAME_SIZE];
	if (!values->n || values->n > DP_RECORD_ADDRESSES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a record has one name, or 1 to %zu addresses",
		                 DP_RECORD_ADDRESSES_MAX);

	for (size_t i = 0; i < values->n; i++) {
		if (dns_parse_address(values->v[i], address)) {
			strs_add_once(&out->addresses, address);
			continue;
		}
		if (dns_parse_name(values->v[i], target, NULL))
			return mesh_fail(
				err, MESH_E_INVALID,
				"'%.100s' is neither an address such as 192.0.2.7 nor a name such as db.shop.internal",
				values->v[i] ?: "");
		if (values->n > 1)
			return mesh_fail(err, MESH_E_INVALID,
			                 "a record has either addresses or one name: give '%s' alone", target);
		out->target = xstrdup(target);
	}
	return 0;
}

static int parse_record(const struct store *s, const struct dns_change *c, struct md_record *out, struct mesh_err *err)
{
	char name[DP_NAME_SIZE];
	const void *found = NULL;

	int rc = dns_parse_name(c->name, name, err);
	if (rc)
		return rc;
	rc = has_network(c) ? store_find(s, STORE_NETWORK, c->network, &found, err) : 0;
	if (rc)
		return rc;

	const struct md_network *net = found;
	if (net && net->spec.ingress)
		return mesh_fail(err, MESH_E_INVALID,
		                 "the ingress network has no names: give another network, or none");
	out->name = xstrdup(name);
	out->network = net ? xstrdup(net->spec.name) : NULL;
	return parse_values(&c->values, out, err);
}

static int check_unambiguous(const struct store *s, const struct md_dns *dns, const struct md_record *r,
                             struct mesh_err *err)
{
	if (forward_of(dns, r->name))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "%s is a forwarded domain: choose a name below it, or run 'meshctl dns rm %s' first",
		                 r->name, r->name);

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const struct md_network *net = dns_clash(s, &svc->spec, r);
		if (net)
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"service '%s' has the name %s on network '%s': choose another name, or give the "
				"record to another network with --network",
				svc->spec.name, r->name, net->spec.name);
	}
	return check_free(r->name, err);
}

static int merge(struct md_record *into, const struct md_record *r, struct mesh_err *err)
{
	if (!streq(into->target, r->target))
		return mesh_fail(err, MESH_E_CONFLICT, "%s leads to %s already: add --replace to change that", r->name,
		                 into->target ?: "addresses");

	for (size_t i = 0; i < r->addresses.n; i++)
		strs_add_once(&into->addresses, r->addresses.v[i]);
	if (into->addresses.n > DP_RECORD_ADDRESSES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a record has at most %zu addresses: remove some of %s first",
		                 DP_RECORD_ADDRESSES_MAX, r->name);
	return 0;
}

/* A task may be on any networks, so all records count. Each round makes the length of a loop grow. */
static bool has_long_chain(const struct md_dns *dns)
{
	struct map lengths = { 0 }; /* name -> size_t: of the longest chain of records from it */
	size_t longest = 0;

	for (size_t round = 0; round <= DP_RECORD_CHAIN_MAX; round++)
		LIST_EACH(&dns->records, const struct md_record, r) {
			const size_t *rest = r->target ? map_get(&lengths, r->target) : NULL;
			size_t length = 1 + (rest ? *rest : 0), *known = MAP_ENSURE(&lengths, r->name, size_t);
			*known = MAX(*known, length);
			longest = MAX(longest, length);
		}
	map_free_values(&lengths);
	return longest > DP_RECORD_CHAIN_MAX;
}

static int put_record(struct md_dns *dns, const struct md_record *r, bool replace, struct mesh_err *err)
{
	struct md_record *old = record_of(dns, r->name, r->network);
	if (old && !replace)
		return merge(old, r, err);
	if (!old && dns->records.n >= DP_RECORDS_MAX)
		return mesh_fail(
			err, MESH_E_INVALID,
			"a cluster has at most %zu records: remove some, or forward their domain to a name server",
			DP_RECORDS_MAX);

	sch_replace(&md_record_schema, old ?: LIST_ADD(&dns->records), r);
	if (has_long_chain(dns))
		return mesh_fail(err, MESH_E_INVALID,
		                 "with %s, records would lead in a circle, or through more than %zu of them: give an "
		                 "address, or the name at their end",
		                 r->name, DP_RECORD_CHAIN_MAX);
	return 0;
}

int dns_add_record(struct store_tx *tx, const struct dns_change *c, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	struct md_dns *dns = edit(tx);
	SCH_LOCAL(md_record, r);

	int rc = parse_record(s, c, &r, err);
	if (rc)
		return rc;
	rc = check_unambiguous(s, dns, &r, err);
	if (rc)
		return rc;
	rc = check_nodes(s, err);
	if (rc)
		return rc;
	return put_record(dns, &r, c->replace, err);
}

/* ---- forwarded domains ---- */

static int parse_servers(const struct dns_change *c, struct str_list *out, struct mesh_err *err)
{
	if (has_network(c))
		return mesh_fail(err, MESH_E_INVALID, "a domain is forwarded for all networks: give none");
	if (!c->values.n || c->values.n > NAME_SERVERS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a domain has 1 to %d name servers", NAME_SERVERS_MAX);

	for (size_t i = 0; i < c->values.n; i++) {
		int rc = dns_parse_server(c->values.v[i], out, err);
		if (rc)
			return rc;
	}
	return 0;
}

static int put_forward(struct md_dns *dns, const struct md_forward *f, struct mesh_err *err)
{
	struct md_forward *old = forward_of(dns, f->domain);
	if (any_record_of(dns, f->domain))
		return mesh_fail(err, MESH_E_CONFLICT, "%s has a record: remove that with 'meshctl dns rm' first",
		                 f->domain);
	if (!old && dns->forwards.n >= DP_FORWARDS_MAX)
		return mesh_fail(
			err, MESH_E_INVALID,
			"a cluster forwards at most %zu domains: remove some, or forward the domain above them",
			DP_FORWARDS_MAX);

	sch_replace(&md_forward_schema, old ?: LIST_ADD(&dns->forwards), f);
	return check_free(f->domain, err);
}

int dns_set_forward(struct store_tx *tx, const struct dns_change *c, struct mesh_err *err)
{
	CLEAN_STRS struct str_list domains = { 0 }, servers = { 0 };

	int rc = dns_parse_domains(c->name, &domains, err);
	if (rc)
		return rc;
	rc = parse_servers(c, &servers, err);
	if (rc)
		return rc;

	for (size_t i = 0; i < domains.n; i++) {
		rc = put_forward(edit(tx), &(struct md_forward){ domains.v[i], servers }, err);
		if (rc)
			return rc;
	}
	return check_nodes(store_tx_base(tx), err);
}

/* ---- removal ---- */

/* The lists have no order, so the last element takes the place. */
static void remove_record(struct md_dns *dns, struct md_record *r)
{
	sch_clear(&md_record_schema, r);
	*r = dns->records.v[--dns->records.n];
}

static void remove_forward(struct md_dns *dns, struct md_forward *f)
{
	sch_clear(&md_forward_schema, f);
	*f = dns->forwards.v[--dns->forwards.n];
}

static int remove_addresses(struct md_record *r, const struct str_list *values, struct mesh_err *err)
{
	for (size_t i = 0; i < values->n; i++) {
		char address[IP_ADDR_TEXT_MAX];
		if (!dns_parse_address(values->v[i], address) || !strs_has(&r->addresses, address))
			return mesh_fail(err, MESH_E_NOT_FOUND,
			                 "%s has no address '%.100s'; 'meshctl dns ls' shows what it has", r->name,
			                 values->v[i] ?: "");

		CLEAN_STRS struct str_list had = r->addresses;
		r->addresses = (struct str_list){ 0 };
		for (size_t k = 0; k < had.n; k++)
			if (!streq(had.v[k], address))
				strs_add(&r->addresses, had.v[k]);
	}
	return 0;
}

static int fail_absent(const struct md_dns *dns, const char *name, const char *given, struct mesh_err *err)
{
	const struct md_record *other = any_record_of(dns, name);
	if (other && other->network)
		return mesh_fail(err, MESH_E_NOT_FOUND, "%s is a record of the network '%s': give --network %s", name,
		                 other->network, other->network);
	if (other)
		return mesh_fail(err, MESH_E_NOT_FOUND, "%s is a record of all networks: leave --network out", name);
	if (forward_of(dns, name))
		return mesh_fail(err, MESH_E_INVALID, "%s is a forwarded domain: give only its name", given);
	return mesh_fail(err, MESH_E_NOT_FOUND, "%s is no record and no forwarded domain; 'meshctl dns ls' shows those",
	                 given);
}

static int remove_from_record(struct md_dns *dns, const char *name, const struct dns_change *c, struct mesh_err *err)
{
	struct md_record *r = record_of(dns, name, c->network);
	if (!r)
		return fail_absent(dns, name, c->name, err);

	int rc = remove_addresses(r, &c->values, err);
	if (!rc && (!c->values.n || !r->addresses.n))
		remove_record(dns, r);
	return rc;
}

int dns_remove(struct store_tx *tx, const struct dns_change *c, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	int rc = dns_parse_domains(c->name, &names, err);
	if (rc)
		return rc;

	struct md_dns *dns = edit(tx);
	size_t had = dns->forwards.n;
	for (size_t i = 0; i < names.n && !has_network(c) && !c->values.n; i++) {
		struct md_forward *f = forward_of(dns, names.v[i]);
		if (f)
			remove_forward(dns, f);
	}
	rc = dns->forwards.n == had ? remove_from_record(dns, names.v[0], c, err) : 0;
	if (!rc && !dns->records.n && !dns->forwards.n)
		store_tx_delete(tx, STORE_DNS, MD_DNS_ID);
	return rc;
}
