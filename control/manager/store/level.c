/* SPDX-License-Identifier: GPL-2.0-or-later */
/* control/migrate/level.c lists what each level has added. */
#include "control/manager/store/store_impl.h"
#include "control/model/objects/cluster.h"

#ifndef STORE_LEVEL /* tests build a program of another level */
#define STORE_LEVEL 25
#endif

const unsigned store_level_known = STORE_LEVEL;

bool store_level_too_old(unsigned level)
{
	/* The program that tests build with an earlier level accepts its own. */
	return level < STORE_LEVEL_OLDEST && level < store_level_known;
}

unsigned store_level(const struct store *s)
{
	const struct md_cluster *c = store_cluster(s);
	return c && c->level ? c->level : 1;
}

const char *store_unreadable(enum store_kind k, const void *obj)
{
	const struct md_cluster *c = obj;
	return k == STORE_CLUSTER && c->level > store_level_known
	               ? "a newer version of meshd wrote this; this one would lose some of it"
	               : NULL;
}
