/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about pools and their machines. */
#include "control/model/nodes/pool.h"
#include "control/why/inquiry.h"

static void assess_growth(struct inquiry *q, const struct md_pool *p)
{
	const char *name = p->spec.name;
	struct finding *f;
	size_t coming = 0;
	LIST_EACH(&p->machines, const struct md_machine, m)
		coming += m->state < MD_MACHINE_READY;
	if (p->spec.paused) {
		f = why_add(q, p->message || p->waiting.n ? FINDING_WARNING : FINDING_INFO, FOUND_POOL,
		            "pool %s does not follow the load: %s", name, p->message ?: "it is paused");
		finding_mend(f, "resume it, unless another swarm uses its machines");
		finding_command(f, "meshctl machine pool update --pause=false %s", name);
	} else if (p->error || p->list_error) {
		f = why_add(q, FINDING_WARNING, FOUND_POOL, "pool %s %s: %s", name,
		            p->error ? "gets no machine" : "cannot list its machines", p->error ?: p->list_error);
		finding_mend(f, "fix the cause; the pool tries again by itself, and at once after this");
		finding_command(f, "meshctl machine pool update %s", name);
	} else if (p->message) {
		f = why_add(q, FINDING_WARNING, FOUND_POOL, "pool %s does not grow: %s", name, p->message);
		finding_mend(f, "allow it more machines, if you want to pay for them");
		finding_command(f, "meshctl machine pool update --max N %s", name);
	} else if (coming) {
		why_add(q, FINDING_INFO, FOUND_POOL, "pool %s is adding %zu machine%s", name, coming,
		        coming > 1 ? "s" : "");
	}
}

/* These machines cost money, and do no work. */
static void assess_machine(struct inquiry *q, const struct md_machine *m)
{
	bool kept = m->state == MD_MACHINE_UNKNOWN || (m->state == MD_MACHINE_DOWN && m->reason);
	if (m->state == MD_MACHINE_REMOVING && m->failures)
		why_add(q, FINDING_WARNING, FOUND_POOL, "the provider does not take machine %s back: %s",
		        m->instance.name, m->reason ?: "");
	if (!kept)
		return;
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_POOL, "machine %s is paid for and does no work: %s",
	                            m->instance.name, m->reason ?: "");
	finding_mend(f, "bring it back, or else delete it with its disk");
	finding_command(f, "meshctl machine pool evict --force %s", m->instance.name);
}

static void of_subject(struct inquiry *q, const struct why_subject *subject)
{
	q->kind = subject->kind;
	q->name = subject->name;
	STORE_EACH(q->s, STORE_POOL, struct md_pool, p) {
		bool all = subject->kind == WHY_CLUSTER, waits = false;
		for (size_t i = 0; i < p->waiting.n; i++)
			waits |= strs_has(&subject->services, p->waiting.v[i]);
		if (all || waits)
			assess_growth(q, p);
		LIST_EACH(&p->machines, const struct md_machine, m)
			if (all || (subject->kind == WHY_NODE && streq(m->node.s, subject->id)))
				assess_machine(q, m);
	}
}

const struct feature_findings pools_findings = { .of_subject = of_subject };
