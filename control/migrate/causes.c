/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Earlier versions stored texts without codes. A text that no rule knows stays as it is, and is no work. */
#include <string.h>

#include "base/core/mem.h"
#include "control/migrate/conversions.h"
#include "control/migrate/texts/task.h"
#include "control/model/objects/node.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/model/routes/certificate.h"

void migrate_task_causes(struct store_tx *tx)
{
	size_t edited = 0;

	STORE_EACH(store_tx_base(tx), STORE_TASK, struct md_task, t) {
		if (!migrate_task_status_is_due(t))
			continue;

		migrate_task_status(store_tx_edit(tx, STORE_TASK, t->meta.id));
		if (++edited == MIGRATE_OBJECTS_MAX)
			return;
	}
}

void migrate_node_causes(struct store_tx *tx)
{
	size_t edited = 0;

	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n) {
		if (n->status.cause || !text_has_any(n->status.message, "^no heartbeat"))
			continue;

		struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
		e->status.cause = CAUSE_NO_HEARTBEAT;
		if (++edited == MIGRATE_OBJECTS_MAX)
			return;
	}
}

/* Returns the task that only the message names, as in "update paused due to failure or early termination of task ID". */
static const struct md_task *blamed_task(const struct store *s, const struct md_service *svc)
{
	const struct md_update_status *u = svc->update_status;
	if (!u || !ID_EMPTY(u->failed_task) || !text_has_any(u->message, " paused due to | rolled back due to "))
		return nullptr;

	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (strstr(u->message, t->meta.id))
			return t;
	}
	return nullptr;
}

void migrate_failed_tasks(struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	size_t edited = 0;

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const struct md_task *t = blamed_task(s, svc);
		if (!t)
			continue;

		struct md_service *e = store_tx_edit(tx, STORE_SERVICE, svc->meta.id);
		mesh_id_set(e->update_status->failed_task.s, t->meta.id);
		if (++edited == MIGRATE_OBJECTS_MAX)
			return;
	}
}

static enum cause certificate_cause(const char *error)
{
	static const struct cause_rule rules[] = {
		{ "rateLimited:", CAUSE_ACME_LIMIT },
		{ "was interrupted", CAUSE_ACME_INTERRUPTED },
		{ "acme-dns-program", CAUSE_DNS_NO_PROVIDER },
		{ "is switched off", CAUSE_ACME_OFF },
		{ "a staging server", CAUSE_ACME_STAGING },
		{ "package acme.sh", CAUSE_DNS_NO_SCRIPTS },
		{ "DNS provider", CAUSE_DNS_PROVIDER },
		{ "TXT", CAUSE_DNS_RECORD },
		{ "is not installed", CAUSE_ACME_NO_CLIENT },
		{ "SSL peer certificate|CA cert", CAUSE_ACME_TLS },
		{ "the call to", CAUSE_ACME_UNREACHABLE },
		{ "invalidContact:|unsupportedContact:", CAUSE_ACME_CONTACT },
		{ "external account|externalAccountRequired:", CAUSE_ACME_BINDING },
		{ "caa:", CAUSE_ACME_CAA },
		{ "rejectedIdentifier:", CAUSE_ACME_NAME },
		{ "_acme-challenge.", CAUSE_DNS_PROGRAM },
		{ "dns:|connection:|unauthorized:|incorrectResponse:", CAUSE_ACME_CHALLENGE },
		{ nullptr, CAUSE_NONE },
	};
	return cause_by_rules(error, rules);
}

void migrate_certificate_causes(struct store_tx *tx)
{
	size_t edited = 0;

	STORE_EACH(store_tx_base(tx), STORE_SECRET, struct md_secret, secret) {
		const struct md_certificate *c = secret->certificate;
		enum cause cause = c && !c->cause ? certificate_cause(c->error) : CAUSE_NONE;
		if (!cause)
			continue;

		struct md_secret *e = store_tx_edit(tx, STORE_SECRET, secret->meta.id);
		e->certificate->cause = cause;
		if (++edited == MIGRATE_OBJECTS_MAX)
			return;
	}
}
