/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the one table of where each name that begins with "mesh." has an effect, for meshctl and the daemon. Pure. */
#pragma once

enum label_place {
	LABEL_ELSEWHERE, /* a mapping that holds no labels, such as the options of a volume's driver */
	LABEL_SERVICE,
	LABEL_CONTAINER, /* of a task, or of docker run */
	LABEL_NETWORK,
	LABEL_NETWORK_OPTION,
	LABEL_VOLUME,
	LABEL_NODE,
	LABEL_SWARM,
	LABEL_SECRET, /* or a config */
	LABEL_IMAGE,
	LABEL_PLACE_MAX
};

/*
 * Says that the name has no effect at this place, and where it has. The caller frees the text. NULL: it has an effect
 * there, or is none of ours, or is unknown at a place that refuses unknown names itself.
 */
char *label_idle(const char *key, enum label_place place);
/* Does it keep somebody out, or data safe? */
bool label_guards(const char *key);
bool label_belongs(const char *key, enum label_place place);
/* Returns a pattern of the table, or NULL after the last. */
const char *label_pattern_at(unsigned i);

#define LABEL_VERSION_OF "mesh.stack.version-of" /* of the secret or config "NAME.2": NAME */
