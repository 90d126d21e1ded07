/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/label_places.h"

#include <fnmatch.h>
#include <strings.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/spec/shipped.h"

/* The first pattern that matches counts. */
static const struct label {
	const char *pattern;
	enum label_place place;
	bool guard;
	enum label_place also; /* where meshd itself sets it too; LABEL_ELSEWHERE: nowhere */
} labels[] = {
	{ "mesh.allow.*", LABEL_SERVICE, true },
	{ "mesh.egress", LABEL_SERVICE, true },
	{ "mesh.publish.sources", LABEL_SERVICE, true },
	{ "mesh.publish.addresses", LABEL_SERVICE, true },
	{ "mesh.publish.ports", LABEL_SERVICE, true },
	{ "mesh.publish.*", LABEL_SERVICE },
	{ "mesh.http*.auth.*", LABEL_SERVICE, true },
	{ "mesh.http*.sources", LABEL_SERVICE, true },
	{ "mesh.http*.ratelimit", LABEL_SERVICE, true },
	{ "mesh.http.*", LABEL_SERVICE },
	{ "mesh.affinity*", LABEL_SERVICE },
	{ "mesh.autoscale*", LABEL_SERVICE },
	{ "mesh.balance", LABEL_SERVICE },
	{ "mesh.bandwidth.*", LABEL_SERVICE },
	{ "mesh.cron*", LABEL_SERVICE },
	{ "mesh.eject*", LABEL_SERVICE },
	{ "mesh.job.timeout", LABEL_SERVICE },
	{ "mesh.near", LABEL_SERVICE },
	{ "mesh.pod*", LABEL_SERVICE },
	{ "mesh.ready*", LABEL_SERVICE },
	{ "mesh.replace.after", LABEL_SERVICE },
	{ "mesh.slots.skip", LABEL_SERVICE },
	{ "mesh.split*", LABEL_SERVICE },
	{ "mesh.srv", LABEL_SERVICE },
	{ "mesh.stateful*", LABEL_SERVICE },
	{ "mesh.strategy", LABEL_SERVICE },
	{ "mesh.volumes", LABEL_SERVICE },
	{ "mesh.devices", LABEL_CONTAINER },
	{ "mesh.default", LABEL_NETWORK_OPTION, true },
	{ "mesh.multicast", LABEL_NETWORK_OPTION },
	{ "mesh.routed", LABEL_NETWORK_OPTION },
	{ "mesh.backup", LABEL_VOLUME },
	{ FOLDER_LABEL "/*", LABEL_SERVICE },
	{ FOLDER_LACKS_LABEL, LABEL_SERVICE },
	{ "mesh.restore*", LABEL_NODE },
	{ "mesh.copies", LABEL_VOLUME, true },
	{ "mesh.copies.*", LABEL_VOLUME },
	{ "mesh.manager-candidate", LABEL_NODE, true },
	{ "mesh.drain", LABEL_NODE },
	{ "mesh.machine.tag", LABEL_SWARM, .also = LABEL_NODE },
	{ "mesh.machine.*", LABEL_NODE },
	{ "mesh.managers*", LABEL_SWARM },
	{ SHIPPED_LABEL "*", LABEL_CONTAINER },
	{ SHIPPED_PART_LABEL, LABEL_SECRET },
	{ "mesh.reboot.window", LABEL_SWARM },
	{ "mesh.stack.stands-for", LABEL_SECRET },
	{ LABEL_VERSION_OF, LABEL_SECRET },
};

static const struct {
	const char *name;
	const char *how;    /* to set it, where labels belong */
	bool hides_unknown; /* an unknown name is refused there, or is no label */
} places[LABEL_PLACE_MAX] = {
	[LABEL_ELSEWHERE] = { "an option here", NULL, true },
	[LABEL_SERVICE] = { "a label of a service", "--label, or deploy.labels in a stack file", true },
	[LABEL_CONTAINER] = { "a label of the containers", "--container-label, or labels in a stack file" },
	[LABEL_NETWORK] = { "a label of a network" },
	[LABEL_NETWORK_OPTION] = { "an option of a network", "--opt, or driver_opts in a stack file", true },
	[LABEL_VOLUME] = { "a label of a volume", "volume create --label, or the volume's labels in a stack file" },
	[LABEL_NODE] = { "a label of a node", "node update --label-add" },
	[LABEL_SWARM] = { "a label of the swarm", "swarm update", true },
	[LABEL_SECRET] = { "a label of a secret or config", "stack deploy sets it" },
	[LABEL_IMAGE] = { "a label of an image" },
};

/* What a shell or a list in YAML leaves around a name. */
#define STRAY " \t\"'"

static char *bare_name(const char *key)
{
	key += strspn(key, STRAY);
	size_t n = strlen(key);
	while (n && strchr(STRAY, key[n - 1]))
		n--;
	return xstrndup(key, n);
}

static const struct label *find(const char *key)
{
	CLEAN_FREE char *name = bare_name(key);
	for (size_t i = 0; i < ARRAY_SIZE(labels); i++)
		if (fnmatch(labels[i].pattern, name, FNM_CASEFOLD) == 0)
			return &labels[i];
	return NULL;
}

static bool has_place(const struct label *l, enum label_place place)
{
	return place != LABEL_ELSEWHERE && (l->place == place || l->also == place);
}

char *label_idle(const char *key, enum label_place place)
{
	if (!key || strncasecmp(key + strspn(key, STRAY), "mesh.", strlen("mesh.")) != 0)
		return NULL;

	const struct label *l = find(key);
	const char *here = places[place].name;
	if (!l)
		return places[place].hides_unknown
		               ? NULL
		               : xasprintf("%.200s has no effect as %s: meshd knows no such label", key, here);
	if (!has_place(l, place))
		return xasprintf("%.200s has no effect as %s: make it %s (%s)", key, here, places[l->place].name,
		                 places[l->place].how);

	CLEAN_FREE char *name = bare_name(key);
	if (!streq(name, key))
		return xasprintf("%.200s has no effect as %s: write it without blanks and quotes", key, here);
	if (fnmatch(l->pattern, key, 0) != 0)
		return xasprintf("%.200s has no effect as %s: write it in lower case", key, here);
	return NULL;
}

bool label_guards(const char *key)
{
	const struct label *l = find(key);
	return l && l->guard;
}

bool label_belongs(const char *key, enum label_place place)
{
	const struct label *l = find(key);
	return l && has_place(l, place);
}

const char *label_pattern_at(unsigned i)
{
	return i < ARRAY_SIZE(labels) ? labels[i].pattern : NULL;
}
