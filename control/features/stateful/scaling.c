/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/stateful/scaling.h"

#include <inttypes.h>

#include "base/core/mem.h"
#include "control/manager/orchestrator/gate/group.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/slots.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

static void add_arguments(const struct md_service *svc, uint64_t slot, struct str_list *out)
{
	const char *skipped = smap_get(&svc->spec.labels, MD_LABEL_SKIP);

	strs_addf(out, "--label-add " MD_LABEL_SKIP "=%s%s%" PRIu64 " %s", skipped ?: "", skipped ? "," : "", slot,
	          svc->spec.name);
}

void scaling_skip_arguments(const struct store *s, const struct md_service *svc, uint64_t slot, struct str_list *out)
{
	add_arguments(svc, slot, out);
	if (!md_pod_name(&svc->spec.labels))
		return;

	STORE_EACH(s, STORE_SERVICE, struct md_service, mate)
		if (!streq(mate->meta.id, svc->meta.id) && md_pod_same(&mate->spec.labels, &svc->spec.labels))
			add_arguments(mate, slot, out);
}

void scaling_warn(const struct store_tx *tx, const struct md_service *old, const struct md_service_spec *spec,
                  struct str_list *warnings)
{
	struct md_service next = *old;
	next.spec = *spec;
	if (md_service_replicas(spec) >= md_service_replicas(&old->spec))
		return;

	const struct missing missing = group_missing(tx, &next, NULL);
	if (missing.service != &next || !missing.task)
		return;

	CLEAN_STRS struct str_list updates = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	scaling_skip_arguments(store_tx_base(tx), &next, missing.task->slot, &updates);
	strs_put(&text, &updates, "; meshctl service update ");
	strs_addf(warnings,
	          "scaling in removes the highest members, and waits until member %s.%" PRIu64
	          " is healthy. To remove that one instead: meshctl service update %s",
	          spec->name, missing.task->slot, buf_str(&text));
}
