/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/drain.h"

#include "cli/core/show.h"
#include "cli/core/units.h"

#define DRAIN_LABEL "mesh.drain"

static void print_names(FILE *to, const char *kind, const json_t *names)
{
	json_t *name;
	size_t i;

	fprintf(to, "%s%s", kind, json_array_size(names) > 1 ? "s" : "");
	json_array_foreach(names, i, name)
		fprintf(to, "%s %s", i ? "," : "", json_is_string(name) ? json_string_value(name) : "");
}

static void print_move(FILE *to, const json_t *m)
{
	char size[32];

	format_size((double)ji(m, "Bytes"), 3, size, sizeof(size));
	print_names(to, *js(m, "To") ? "  move:    volume" : "  blocked: volume", jo(m, "Volumes"));
	if (ji(m, "Bytes"))
		fprintf(to, " (%s)", size);
	print_names(to, " of service", jo(m, "Services"));
	fprintf(to, "%s%s%s", *js(m, "To") ? ", to " : ": ", js(m, "To"), js(m, "Blocked"));
	if (json_array_size(jo(m, "Containers")))
		print_names(to, "; blocked while it is mounted by container", jo(m, "Containers"));
	fputc('\n', to);
}

int drain_print_plan(struct cli *c, const char *ref, bool stops, FILE *to, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	size_t blocked = 0;
	int rc = api_get(c, &answer, err, "/_mesh/nodes/%s/drain", ref);

	if (rc)
		return rc;
	JSON_CLEAN plan = json_escaped(answer, false);
	size_t moves = json_array_size(jo(plan, "Moves")), left = json_array_size(jo(plan, "Left"));
	size_t folders = json_array_size(jo(plan, "Folders"));
	if (moves || left || folders)
		fprintf(to, "Data on %s:\n", js(plan, "Hostname"));
	EACH(item, jo(plan, "Moves")) {
		print_move(to, item);
		blocked += !*js(item, "To");
	}
	EACH(item, jo(plan, "Folders"))
		fprintf(to, "  stays:   folder %s of service %s\n", js(item, "Source"), js(item, "Service"));
	EACH(item, jo(plan, "Left"))
		fprintf(to, "  left:    %s %s of service %s, whose tasks start elsewhere without these files\n",
		        streq(js(item, "Type"), "bind") ? "bind mount" : "volume", js(item, "Source"),
		        js(item, "Service"));
	if (moves > blocked)
		fputs("Tasks run there until their data has moved: meshctl volume moves\n", to);
	if (blocked)
		fputs(stops ? "Blocked tasks stop, and wait until a node can take their data.\n"
		            : "Blocked tasks keep running there until a node can take their data. To stop them: "
		              "--force\n",
		      to);
	if (folders)
		fprintf(to,
		        "A folder moves only on request, so its task %s. To take it along: meshctl volume move PATH "
		        "NODE. "
		        "To start it elsewhere without these files: meshctl "
		        "service update --label-add mesh.volumes=disposable SERVICE, or the same under "
		        "deploy.labels in its stack's file\n",
		        stops ? "stops, and waits for the node" : "keeps running there");
	EACH(note, jo(plan, "Members"))
		fprintf(to, "Stateful service %s\n", json_string_value(note) ?: "");
	EACH(name, jo(plan, "LastReplicas"))
		fprintf(to, "No other node can take service %s, so %s\n", js(name, ""),
		        stops ? "it stops." : "its last replica keeps running there. To stop it: --force");
	return (int)(moves + left + folders);
}

void drain_set_stops(json_t *spec, bool stops)
{
	if (!json_is_object(json_object_get(spec, "Labels")))
		json_object_set_new(spec, "Labels", json_object());
	if (stops)
		json_object_set_new(jo(spec, "Labels"), DRAIN_LABEL, json_string("stop"));
	else
		json_object_del(jo(spec, "Labels"), DRAIN_LABEL);
}
