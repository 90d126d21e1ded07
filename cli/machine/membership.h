/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: whether a machine is of the cluster that meshctl asks. Its tag and its node prove nothing, because a backup
 *       copies both. Pure.
 */
#pragma once

#include <jansson.h>

enum membership {
	MEMBER_HERE,      /* of this cluster, or of none */
	MEMBER_ELSEWHERE, /* it manages or is connected to another one */
	MEMBER_UNPROVEN,
};

/* machine, manager: their answers to /info. machine is NULL if it cannot be asked. */
enum membership membership_of(const json_t *machine, const json_t *manager);
/* Has the cluster gone on from a backup, or from one manager's state? */
bool membership_restored(const json_t *manager);
/* The address of a manager that the machine knows, or "". Borrowed. */
const char *membership_manager(const json_t *machine);
