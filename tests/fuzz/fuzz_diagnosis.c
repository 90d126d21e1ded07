/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Events in the kernel's ring buffer, requests of scrapers, addresses in trace filters and the doctor's orders, rulesets and the doctor's results. The first byte selects one.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/core/mem.h"
#include "control/doctor/connections.h"
#include "control/doctor/firewall.h"
#include "control/helpers/httpd/scrape.c"
#include "control/model/json.h"
#include "dataplane/drivers/ebpf/ebpf.h"

static void event(const uint8_t *p, size_t n)
{
	struct dp_packet s;
	if (ebpf_packet_decode(p, n, &s))
		return;
	if (!s.hook || !s.verdict || !s.reason || !s.text || s.n_notes > DP_NOTES_MAX)
		abort();
	for (size_t i = 0; i < s.n_notes; i++)
		if (!strlen(s.notes[i]))
			abort();
}

static void request(const uint8_t *p, size_t n)
{
	struct scrape_request r;
	/* More bytes must not change a complete request. */
	for (size_t i = 0; i <= n; i++)
		if (scrape_parse((const char *)p, i, &r) == 1 && r.what == SCRAPE_PORT && (!r.port || r.port > 65535))
			abort();
}

static void place(const uint8_t *p, size_t n)
{
	char *text = xstrndup((const char *)p, n);
	struct dp_place at;
	if (dp_place_parse(text, &at) == 0 && !ip_addr_is_v4(&at.ip))
		abort();
	struct doctor_order o;
	if (doctor_order_parse(text, &o) == 0 && (!o.port || o.verb < 0 || o.verb >= DOCTOR_VERB_MAX))
		abort();
	free(text);
}

/* A node's record about the one connection of a plan. */
static void results(const uint8_t *p, size_t n)
{
	const struct doctor_node node = { .id = { "a" }, .hostname = "n1" };
	struct doctor_plan plan = { 0 };
	struct doctor_news news = { 0 };
	struct findings all = { 0 };
	vec_push(&plan.ports, (struct doctor_port){ 0 });
	vec_push(&plan.attempts,
	         ((struct doctor_attempt){
			 .kind = DOCTOR_OWN, .from = node.id, .to = node.id, .what = xstrdup("port") }));
	if (md_json_decode(&doctor_news_schema, &news, p, n, NULL, NULL) == 0) {
		doctor_plan_note(&plan, node.id.s, &news);
		doctor_plan_find(&plan, &node, 1, 4789, &all);
	}
	findings_fini(&all);
	sch_clear(&doctor_news_schema, &news);
	doctor_plan_fini(&plan);
}

static void ruleset(const uint8_t *p, size_t n)
{
	CLEAN_FREE char *listing = xstrndup((const char *)p, n);
	CLEAN_FREE char *rule = firewall_rule_text(listing, "inet filter", 4);
	if (rule && strlen(rule) > FIREWALL_RULE_MAX)
		abort();
	results(p, n);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	if (!n)
		return 0;
	(p[0] % 4 == 0 ? event : p[0] % 4 == 1 ? request : p[0] % 4 == 2 ? place : ruleset)(p + 1, n - 1);
	return 0;
}
