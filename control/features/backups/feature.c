/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the cluster's own backups. */
#include "base/text/prom.h"
#include "control/api/http/http.h"
#include "control/features/backups/runs.h"
#include "control/manager/feature/feature.h"
#include "control/model/objects/secret.h"

static int check_secret_removal(const struct store *s, const struct md_secret *secret, struct mesh_err *err)
{
	const struct md_backup *b = backup_get(s);
	if (!b || !b->notify || !streq(b->notify->secret, secret->spec.name))
		return 0;
	return mesh_fail(err, MESH_E_IN_USE, "secret '%s' is in use by the webhook of backups", secret->spec.name);
}

/* A cluster that is half restored, or restored as an exercise, must not write the latest backup. */
static void restored(struct store_tx *tx, const char *)
{
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	if (!b)
		return;

	b->status.paused = true;
	b->status.asked = false;
	b->status.started_at = 0;
	free(TAKE(b->status.progress));
	free(TAKE(b->status.waiting));
}

static void prom(const struct store *s, int64_t now, struct buf *out)
{
	const struct md_backup *b = backup_get(s);
	if (!b)
		return;

	prom_family(out, "mesh_backup_failed", "gauge",
	            "Has the last backup of the cluster failed, wholly or in part?");
	prom_u64(out, "mesh_backup_failed", b->status.errors.n > 0, PROM_END);

	prom_family(out, "mesh_backup_late", "gauge", "Is a backup not complete three hours after its time?");
	prom_u64(out, "mesh_backup_late", backup_is_late(b, now), PROM_END);

	prom_family(out, "mesh_volume_backup_timestamp_seconds", "gauge", "When the last backup of a volume began.");
	LIST_EACH(&b->status.volumes, const struct md_backup_volume, v)
		prom_u64(out, "mesh_volume_backup_timestamp_seconds", prom_seconds(v->saved_at), "volume", v->name,
		         PROM_END);
}

extern const struct route backups_routes[];
extern const struct feature_findings backups_findings;
extern const struct feature_jobs backups_jobs;
extern const struct node_hooks backups_node;

const struct feature backups_feature = {
	.check_secret_removal = check_secret_removal,
	.restored = restored,
	.prom = prom,
	.routes = backups_routes,
	.findings = &backups_findings,
	.jobs = &backups_jobs,
	.node = &backups_node,
};
