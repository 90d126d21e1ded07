/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: "service split": shares the traffic of a service between its tasks and those of other services, by weights and
 *       by rules for chosen clients. Both are in the service's labels, so a single update changes them on all nodes.
 */
#include <stdio.h>
#include <string.h>

#include "base/core/map.h"
#include "cli/core/api.h"
#include "cli/compose/compose.h"
#include "cli/service/service.h"

#define LABEL "mesh.split"

/* In the order in which they decide. Each has a flag of that name. */
static const struct {
	const char *flag, *label, *form;
} rules[] = {
	{ "header", LABEL ".header", "SERVICE=NAME[:VALUE]" },
	{ "cookie", LABEL ".cookie", "SERVICE=NAME[=VALUE]" },
	{ "from", LABEL ".from", "SERVICE=RANGE" },
};

/* "" without it. */
static const char *label_of(const json_t *service, const char *label)
{
	const char *s = json_string_value(json_object_get(jo(service, "Spec.Labels"), label));

	return s ? s : "";
}

static bool has_rules(const json_t *service)
{
	for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
		if (*label_of(service, rules[i].label))
			return true;
	return false;
}

bool service_has_split(const json_t *service)
{
	return *label_of(service, LABEL) || has_rules(service);
}

enum { MISSING = -1, ASLEEP = -2 };

/* Counts the running tasks, without those that fail the check of mesh.ready. */
static int ready_tasks(struct cli *c, const json_t *service)
{
	CLEAN_FREE char *filter = api_filter1("service", js(service, "ID"));
	JSON_CLEAN tasks = NULL;
	int ready = 0;

	bool checked = json_object_get(jo(service, "Spec.Labels"), "mesh.ready");
	if (!checked || api_get(c, &tasks, NULL, "/tasks?filters=%s", filter))
		return (int)ji(service, "ServiceStatus.RunningTasks");

	EACH(t, tasks)
		if (streq(js(t, "DesiredState"), "running") && jb(t, "Status.Readiness.Ready"))
			ready++;
	return ready;
}

/* Returns the service with exactly this name, or NULL. The caller owns the reference. */
static json_t *service_called(struct cli *c, const char *name)
{
	JSON_CLEAN list = NULL;
	CLEAN_FREE char *filter = api_filter1("name", name);

	if (api_get(c, &list, NULL, "/services?status=true&filters=%s", filter) < 0)
		return NULL;
	EACH(s, list)
		if (streq(js(s, "Spec.Name"), name))
			return json_incref(s);
	return NULL;
}

/* Returns the stack's service with this short name, or NULL. stack is "" outside a stack. */
static json_t *service_in_stack(struct cli *c, const char *stack, const char *name)
{
	CLEAN_FREE char *full = xasprintf("%s_%s", stack, name);
	return *stack ? service_called(c, full) : NULL;
}

/* Counts the ready tasks of the service that a label's name means, or returns MISSING or ASLEEP. */
static int tasks_of(struct cli *c, const char *name, const char *stack)
{
	JSON_CLEAN s = service_in_stack(c, stack, name) ?: service_called(c, name);
	if (!s)
		return MISSING;

	bool asleep = jo(s, "Autoscale") && !ji(s, "Autoscale.Min") && !ji(s, "Autoscale.Target");
	return asleep ? ASLEEP : ready_tasks(c, s);
}

/* "SERVICE=WHAT" of a label. */
struct part {
	char *name, *what;
};
struct parts VEC(struct part);

/* Parses a label, which the daemon has checked. */
static void parts_of(const char *text, struct parts *out)
{
	for (const char *p = text + strspn(text, ", "); *p; p += strspn(p, ", ")) {
		size_t len = strcspn(p, ", "), name = strcspn(p, "=");
		if (name < len)
			vec_push(out, ((struct part){ xstrndup(p, name), xstrndup(p + name + 1, len - name - 1) }));
		p += len;
	}
}

static void parts_fini(struct parts *all)
{
	for (size_t i = 0; i < all->len; i++) {
		free(all->data[i].name);
		free(all->data[i].what);
	}
	vec_fini(all);
}

static void print_share(struct cli *c, const struct part *s, double total, const char *stack)
{
	int tasks = tasks_of(c, s->name, stack);
	double weight = strtod(s->what, NULL), percent = 100 * weight / (total > 0 ? total : 1);

	if (tasks == ASLEEP)
		printf(" %-20s %-6g %5.1f %% asleep%s\n", s->name, weight, percent,
		       weight > 0 ? ": clients wake it" : "");
	else if (tasks == MISSING)
		printf(" %-20s %g (no such service: its part goes to the others)\n", s->name, weight);
	else
		printf(" %-20s %-6g %5.1f %% over %d task%s\n", s->name, weight, percent, tasks, tasks == 1 ? "" : "s");
}

static void print_shares(struct cli *c, const char *label, const char *stack)
{
	struct parts shares = { 0 };
	double total = 0;

	parts_of(label, &shares);
	for (size_t i = 0; i < shares.len; i++)
		total += strtod(shares.data[i].what, NULL);
	for (size_t i = 0; i < shares.len; i++)
		print_share(c, &shares.data[i], total, stack);
	parts_fini(&shares);
}

static void print_rule(struct cli *c, const struct part *rule, const char *kind, const char *stack)
{
	int tasks = tasks_of(c, rule->name, stack);

	printf(" %-20s %s %s ", rule->name, kind, rule->what);
	if (tasks == ASLEEP)
		printf("(asleep: these clients wake it)\n");
	else if (tasks > 0)
		printf("(%d task%s)\n", tasks, tasks == 1 ? "" : "s");
	else
		printf("(%s: these clients go with everybody else)\n", tasks ? "no such service" : "no task runs");
}

void service_split_print(struct cli *c, const json_t *service)
{
	const char *stack = label_of(service, STACK_LABEL);

	for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
		struct parts all = { 0 };
		parts_of(label_of(service, rules[i].label), &all);
		for (size_t k = 0; k < all.len; k++)
			print_rule(c, &all.data[k], rules[i].flag, stack);
		parts_fini(&all);
	}
	if (*label_of(service, LABEL))
		print_shares(c, label_of(service, LABEL), stack);
	else if (has_rules(service))
		printf(" %-20s everybody else\n", js(service, "Spec.Name"));
}

/*
 * Adds "web-canary=10" to a label's text, which the daemon then checks. The service must exist, because a mistyped one
 * would get no traffic.
 */
static int add_part(struct cli *c, const char *stack, const char *part, const char *form, struct buf *label,
                    struct mesh_err *err)
{
	const char *eq = strchr(part, '=');
	JSON_CLEAN s = NULL;

	if (!eq || eq == part)
		return mesh_fail(err, MESH_E_INVALID, "'%s' is not %s", part, form);
	CLEAN_FREE char *name = xstrndup(part, (size_t)(eq - part));
	CLEAN_FREE char *arg = url_dup(name);
	int rc = api_get(c, &s, err, "/services/%s", arg);
	if (rc < 0)
		return rc;

	const char *full = js(s, "Spec.Name");
	JSON_CLEAN own = service_in_stack(c, stack, full);
	if (own)
		return mesh_fail(err, MESH_E_INVALID,
		                 "'%s' is a service outside stack %s, but in its splits that name means %s: write %s, "
		                 "or give the other service another name",
		                 full, stack, js(own, "Spec.Name"), js(own, "Spec.Name"));
	buf_printf(label, "%s%s%s", label->len ? "," : "", full, eq);
	return 0;
}

/* Sets a label to what was given, if anything was. An argument may have several parts, as the label has. */
static int set_label(struct cli *c, json_t *labels, const char *label, const char *form, const struct str_list *given,
                     struct mesh_err *err)
{
	const char *stack = js(json_object_get(labels, STACK_LABEL), "");
	struct buf text = { 0 };
	int rc = 0;

	for (size_t i = 0; i < given->n && !rc; i++) {
		CLEAN_FREE char *copy = xstrdup(given->v[i]);
		for (char *rest = copy; rest && !rc;)
			rc = add_part(c, stack, strsep(&rest, ","), form, &text, err);
	}
	if (!rc && given->n && json_object_set_new(labels, label, json_string(buf_str(&text))))
		rc = mesh_fail(err, MESH_E_INVALID, "label %s: the text is not UTF-8", label);
	buf_fini(&text);
	return rc;
}

static int change_labels(struct cli *c, json_t *labels, struct mesh_err *err)
{
	bool rm = flag_bool(c, "rm"), weighs = c->nargs > 1 || strchr(c->args[0], '=');
	const struct str_list weights = { .v = c->args, .n = weighs ? (size_t)c->nargs : 0 };
	int rc = set_label(c, labels, LABEL, "SERVICE=WEIGHT", &weights, err);

	if (rm)
		json_object_del(labels, LABEL);
	for (size_t i = 0; i < ARRAY_SIZE(rules) && !rc; i++) {
		const struct str_list *given = flag_list(c, rules[i].flag);
		if (rm || (given->n == 1 && streq(given->v[0], "none")))
			json_object_del(labels, rules[i].label);
		else
			rc = set_label(c, labels, rules[i].label, rules[i].form, given, err);
	}
	return rc;
}

static int change(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN s = NULL;
	JSON_CLEAN answer = NULL;
	CLEAN_FREE char *arg = url_dup(name);
	int rc = api_get(c, &s, err, "/services/%s?insertDefaults=false", arg);

	if (rc < 0)
		return rc;
	json_t *spec = jo(s, "Spec");
	if (!spec)
		return mesh_fail(err, MESH_E_PROTOCOL, "the daemon's answer has no Spec");
	if (!json_is_object(json_object_get(spec, "Labels")))
		json_object_set_new(spec, "Labels", json_object());
	rc = change_labels(c, json_object_get(spec, "Labels"), err);
	if (!rc)
		rc = api_post(c, spec, &answer, err, "/services/%s/update?registryAuthFrom=spec&version=%lld",
		              js(s, "ID"), (long long)ji(s, "Version.Index"));
	EACH(warning, jo(answer, "Warnings"))
		fprintf(stderr, "%s\n", js(warning, ""));
	return rc;
}

static int show(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN s = NULL;
	CLEAN_FREE char *arg = url_dup(name);
	int rc = api_get(c, &s, err, "/services/%s", arg);

	if (rc < 0)
		return rc;
	if (!service_has_split(s)) {
		printf("%s: no split, its own tasks take all\n", js(s, "Spec.Name"));
		return 0;
	}
	printf("%s:\n", js(s, "Spec.Name"));
	service_split_print(c, s);
	return 0;
}

static int run_split(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *name = xstrndup(c->args[0], strcspn(c->args[0], "="));
	bool rm = flag_bool(c, "rm"), sets = c->nargs > 1 || strchr(c->args[0], '=');

	for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
		sets |= flag_given(c, rules[i].flag);
	if (rm && sets)
		return mesh_fail(err, MESH_E_INVALID, "--rm takes the one service whose split shall end");
	if (!*name && sets)
		return mesh_fail(err, MESH_E_INVALID, "'%s' is not SERVICE=WEIGHT", c->args[0]);
	int rc = rm || sets ? change(c, name, err) : 0;
	return rc < 0 || rm ? rc : show(c, name, err);
}

static const struct flag split_flags[] = {
	{ "cookie", 0, F_LIST, "list", NULL, "SERVICE=NAME[=VALUE]: it gets the requests with this cookie" },
	{ "from", 0, F_LIST, "list", NULL, "SERVICE=RANGE: it gets the clients with these addresses" },
	{ "header", 0, F_LIST, "list", NULL, "SERVICE=NAME[:VALUE]: it gets the requests with this header" },
	{ "rm", 0, F_BOOL, NULL, NULL, "End the split: the service's own tasks get all traffic again" },
};
const struct command service_split_command = {
	.name = "split",
	.usage = "SERVICE | SERVICE=WEIGHT [SERVICE=WEIGHT...]",
	.summary = "Divide a service's traffic between its tasks and those of other services",
	.more = "Divides the traffic to the virtual IP, the published ports and the names of the first service\n"
		"between the tasks of all named services, by weight. Each node switches in one step, and open\n"
		"connections stay with their task. Each service must be on all networks of the first one, and on\n"
		"the ingress network if the first one publishes ports or has a name.\n"
		"\n"
		"--header, --cookie and --from decide before the weights, in this order; of several ranges, the\n"
		"smallest does. All three hold for names, and --from for published ports too. Each replaces the\n"
		"earlier rules of its kind, and the value 'none' removes them. What is not given stays.\n"
		"\n"
		"With a single service and nothing else, the present split is printed.",
	FLAGS(split_flags),
	.run = run_split,
	.min = 1,
	.max = -1,
	.comp = "service",
	.example = "  meshctl service split web=90 web-canary=10\n"
		   "  meshctl service split web=0 web-green=100     # all at once\n"
		   "  meshctl service split web --from web-canary=192.0.2.0/24\n"
		   "  meshctl service split web --header web-canary=X-Canary:yes --cookie web-canary=beta=1\n"
		   "  meshctl service split web                     # show\n"
		   "  meshctl service split --rm web",
};
