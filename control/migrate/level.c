/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * 1: the first release, with one manager.
 * 2: several managers, rotation of the root certificate, users of other machines.
 * 3: what the leader decides about services by itself: their number of tasks, the time of their next run;
 *    networks with IPv6.
 * 4: networks without IPv4.
 * 5: bans, one published port for several services, workers behind NAT.
 * 6: volumes, the services that are bound to them, and their moves; the disks of nodes; missed runs of jobs.
 * 7: the earlier specs of services; devices of services; the addresses of stopped tasks; the ports that tasks listen on.
 * 8: addresses of the cluster; names and certificates of the front door; the rules of splits; why autoscaling waits.
 * 9: the generations of volumes' copies, and standbys.
 * 10: macvlan and ipvlan networks; addresses for the way out; bandwidth limits; virtual IPs that prefer near tasks.
 * 11: releases of stacks, and the repositories that stacks follow; the options of routes and of the front door.
 * 12: pools of machines.
 * 13: TLS from the front door to tasks; the passes of standbys, their takeovers, and the fences of nodes;
 *     pools without a time for replacements.
 * 14: the causes of the errors of tasks and certificates; ejected tasks, their weights, and SCTP;
 *     unchanged releases, and the release of a followed commit.
 * 15: reboots; the homes of tasks; the folders that bind tasks; the status of volumes.
 * 16: client certificates, HTTP/2 and timeouts of routes; the handshakes that an update waits for.
 * 17: ports whose requests are balanced between tasks; fewer requests for tasks that fail;
 *     the files of a release; the backups of the cluster.
 * 18: the members of stateful services; the readiness of tasks;
 *     the subjects and parts of tasks' errors, the causes of nodes' messages and drivers;
 *     the task that has halted an update.
 * 19: the paths of folders that are volumes, and the files that services have mounted; the pause after a restore;
 *     the progress and the gaps of backups; the base images of followed stacks.
 * 20: the cluster's webhooks, its alerts and the notices that wait;
 *     the time limits of jobs; the replaced libraries of nodes, and why a window has not rebooted them.
 * 21: host names in mesh.allow.to.
 * 22: the services and stacks that have had a volume; what nodes prove of their folders; restores.
 * 23: the latest health of tasks, how they are replaced, and what their stops wait for; the counts of reboots;
 *     the members of volumes' copies with their addresses; named groups of members, and skipped slots.
 * 24: the slots of anonymous volumes; the paths that are only watched; the owner's answers for mounts;
 *     the tasks that were single when their daemon stopped, and those that follow a writer; the steps of a stack's rollback;
 *     the gains of backups that were announced; the ports that a task's image exposes, and those that have had requests;
 *     the encryption between pairs of nodes.
 * 25: the VPN and its peers; DNS records and forwarded domains; jobs with mesh.cron=@manual;
 *     where the images of a release come from; the warnings that a deploy has printed;
 *     the keys of stacks, limited releases, approved and waiting commits; the users of commands, specs and approvals.
 */
#include "control/migrate/conversions.h"
#include "control/model/objects/cluster.h"

/* Nodes report their volumes from this level on. */
constexpr unsigned LEVEL_WITH_VOLUMES = 6;

/* Every manager that may connect understands the oldest level, so a silent one is not waited for. */
void migrate_level(struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	const struct md_cluster *was = store_cluster(s);
	if (!was || !store_level_too_old(store_level(s)))
		return;

	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, was->meta.id);
	if (c->level < LEVEL_WITH_VOLUMES)
		c->volumes_since = store_tx_now(tx);
	c->level = STORE_LEVEL_OLDEST;
}
