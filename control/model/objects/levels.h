/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the levels of stored state at which the objects have gained fields (docs/internals/stored-state.md). */
#pragma once

#define MD_BANS_LEVEL 5        /* of the store, and of the nodes that enforce them */
#define MD_DISK_LEVEL 6        /* of the store */
#define MD_VOLUMES_LEVEL 6     /* of the store, and of the nodes that report their volumes */
#define MD_LISTENS_LEVEL 7     /* of the store */
#define MD_FORMER_LEVEL 7      /* of the store, and of the nodes that redirect connections */
#define MD_STAMPS_LEVEL 9      /* of the store, and of the nodes that check their disks */
#define MD_NETWORKING_LEVEL 10 /* of the store and the nodes that know macvlan, egress, bandwidth and near tasks */
#define MD_RELEASES_LEVEL 11   /* of the store and the nodes that know releases, and the options of routes */
#define MD_PROOF_LEVEL 13      /* of the store and the nodes that know what control/manager/store/level.c lists */
#define MD_CAUSES_LEVEL 14     /* of the store that has the causes of errors */
#define MD_BALANCE_LEVEL 14    /* of the store, and of the nodes that eject tasks, weigh them and carry SCTP */
#define MD_REBOOT_LEVEL 15     /* of the store, and of the nodes that reboot on order */
#define MD_MEMBERS_LEVEL 18    /* of the store, and of the nodes that know mesh.stateful and mesh.ready */
#define MD_FOLDERS_LEVEL 19    /* of the store, and of the nodes that keep folders as volumes */
#define MD_NOTICES_LEVEL 20    /* of the store, and of the nodes that report their faults to why */
#define MD_NAMES_LEVEL 21      /* of the store, and of the nodes that enforce host names in mesh.allow.to */
#define MD_IDENTITY_LEVEL 22   /* of the store, and of the nodes that prove their folders */
#define MD_GATE_LEVEL 23       /* of the store that has the health and the waits of tasks, and the copies of members */
