/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/allow.h"

#include "control/manager/exposure/inside.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/peers.h"
#include "control/model/objects/service.h"

#define HOST_MAX 253

bool why_outside_parse(const char *place, const char *host, struct why_outside *out)
{
	*out = (struct why_outside){ .host = host };
	if (!ip_addr_parse(place, &out->addr, NULL))
		return true;

	const char *colon = strrchr(place, ':');
	if (!colon)
		return false;

	const char *begin = place + (*place == '[');
	const char *end = *place == '[' ? strchrnul(begin, ']') : colon;
	CLEAN_FREE char *addr = xstrndup(begin, (size_t)(end - begin));
	out->port = (uint16_t)strtoul(colon + 1, NULL, 10);
	return !ip_addr_parse(addr, &out->addr, NULL);
}

/* A comma or a star would make the advice allow more than this host. */
static bool is_host_name(const char *text)
{
	size_t n = text ? strlen(text) : 0;
	return n && n <= HOST_MAX && strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == n;
}

static bool opens_by_name(const struct store *s, const struct why_outside *to)
{
	CLEAN_VEC struct dp_inside inside = cluster_inside_ranges(s);
	return is_host_name(to->host) && !dp_inside_has(&inside, &to->addr);
}

bool why_outside_is_forbidden(struct inquiry *q, const struct why_outside *to)
{
	const struct str_map *labels = &q->service->spec.labels;
	bool forbidden = smap_get(labels, MD_LABEL_ALLOW_TO);
	bool named = opens_by_name(q->s, to);
	struct md_labels parsed;

	(void)md_labels_parse(labels, &parsed, NULL);
	LIST_EACH(&parsed.to.part, const struct md_policy_rule, r) {
		if (r->port && r->port != to->port)
			continue;
		if (r->range && ip_addr_in_subnet(&to->addr, r->range))
			forbidden = false;
		if (r->host && named && md_host_matches(r->host, to->host))
			forbidden = false;
	}
	md_labels_fini(&parsed);
	return forbidden;
}

static void propose(struct inquiry *q, struct finding *f, const struct md_service *own, const char *label,
                    const char *entry)
{
	struct why_proposal p = { .finding = f->text, .service = own, .label = label, .entry = entry };

	finding_mend(f, "if the call is meant to be, allow it");
	if (!own) {
		finding_command(f, "meshctl policy ls");
		return;
	}
	f->updates = true;
	vec_push(&q->proposals, p);
}

void why_allow_outside(struct inquiry *q, struct finding *f, const struct md_service *from,
                       const struct why_outside *to)
{
	char text[IP_ADDR_TEXT_MAX];
	const char *addr = ip_addr_format(&to->addr, text);
	const char *port = to->port ? why_text(q, ":%u", to->port) : "";
	const char *entry;

	if (opens_by_name(q->s, to)) {
		propose(q, f, from, MD_LABEL_ALLOW_TO, why_text(q, MD_HOST_PREFIX "%s%s", to->host, port));
		return;
	}

	if (is_host_name(to->host))
		finding_evidence(f, "a host name opens neither the cluster's own addresses nor local ones, such as %s",
		                 addr);
	if (to->port && !ip_addr_is_v4(&to->addr))
		entry = why_text(q, "[%s]%s", addr, port);
	else
		entry = why_text(q, "%s%s", addr, port);
	propose(q, f, from, MD_LABEL_ALLOW_TO, entry);
}

void why_allow(struct inquiry *q, struct finding *f, const struct md_service *from, const struct md_service *to,
               bool outbound)
{
	const struct md_service *own = outbound ? from : to;
	const struct md_service *peer = outbound ? to : from;
	const char *label = outbound ? MD_LABEL_ALLOW_TO : MD_LABEL_ALLOW_FROM;

	propose(q, f, own, label, peer ? peer->spec.name : NULL);
}

void why_allow_from_peer(struct inquiry *q, struct finding *f, const char *peer, const struct md_service *to)
{
	propose(q, f, to, MD_LABEL_ALLOW_FROM, md_peer_name_is_valid(md_peer_named(peer)) ? peer : NULL);
}

void why_allow_to_peer(struct inquiry *q, struct finding *f, const struct md_service *from, const char *peer)
{
	/* A new label with this entry alone would forbid all other calls of the service. */
	if (from && !smap_get(&from->spec.labels, MD_LABEL_ALLOW_TO)) {
		finding_mend(f,
		             "if the call is meant to be, give %s a label " MD_LABEL_ALLOW_TO
		             " with %.80s and all else that it calls",
		             from->spec.name, peer);
		finding_command(f, "meshctl policy record --to %s", from->spec.name);
		return;
	}
	propose(q, f, from, MD_LABEL_ALLOW_TO, md_peer_name_is_valid(md_peer_named(peer)) ? peer : NULL);
}

void why_take_proposals(struct inquiry *to, const struct inquiry *from)
{
	for (size_t i = 0; i < from->proposals.len; i++) {
		struct why_proposal p = from->proposals.data[i];
		if (p.entry)
			p.entry = why_text(to, "%s", p.entry);

		LIST_EACH(&to->out->findings, const struct finding, f)
			if (f->text == p.finding)
				vec_push(&to->proposals, p);
	}
}

/* entries has those that earlier commands add to the same label. */
static void write_proposal(struct inquiry *q, struct finding *f, const struct why_proposal *p, struct str_list *entries)
{
	const char *allowed = smap_get(&p->service->spec.labels, p->label) ?: "";
	const char *entry = p->entry ?: "SERVICE";
	CLEAN_BUF struct buf value = { 0 };

	if (*allowed && !streq(allowed, "none"))
		buf_printf(&value, "%s,", allowed);
	for (size_t i = 0; i < entries->n; i++)
		if (!streq(entries->v[i], entry)) {
			buf_printf(&value, "%s,", entries->v[i]);
			finding_mend(f, "if the call is meant to be, allow it; this also allows the calls above");
		}
	finding_update(f, p->service->spec.name, NULL, "--label-add %s",
	               why_quotef(q, "%s=%s%s", p->label, buf_str(&value), entry));
	if (p->entry)
		strs_add_once(entries, p->entry);
}

static void free_entries(void *entries)
{
	strs_clear(entries);
	free(entries);
}

void why_write_proposals(struct inquiry *q)
{
	struct map labels = { 0 };

	LIST_EACH(&q->out->findings, struct finding, f)
		for (size_t i = 0; i < q->proposals.len; i++) {
			const struct why_proposal *p = &q->proposals.data[i];
			if (p->finding != f->text)
				continue;
			const char *key = why_text(q, "%s %s", p->service->meta.id, p->label);
			write_proposal(q, f, p, MAP_ENSURE(&labels, key, struct str_list));
		}
	map_fini_with(&labels, free_entries);
}
