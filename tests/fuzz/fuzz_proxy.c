/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The door's state as JSON, or answers of HAProxy. Whatever they are, the map and the commands have only plain words,
 * and the configuration gains no line that is not one of ours.
 */
#include <stdint.h>
#include <stdlib.h>

#include "control/features/door/haproxy/checks.h"
#include "control/features/door/haproxy/config.h"
#include "control/features/door/haproxy/sessions.h"
#include "control/model/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static void check_map(struct buf *text)
{
	for (const char *s = buf_str(text); *s; s++) {
		size_t key = strspn(s, WORD "~*=/:");
		if (!key || s[key] != ' ')
			abort();
		s += key + 1;
		s += strspn(s, WORD "*|,@");
		if (*s != '\n')
			abort();
	}
}

static void check_names(const struct str_list *names)
{
	for (size_t i = 0; i < names->n; i++)
		if (!names->v[i][0] || names->v[i][strspn(names->v[i], WORD)])
			abort();
}

/* An empty line ends a payload, and ";" a command. */
static void check_commands(const struct door_plan *plan)
{
	for (size_t i = 0; i < plan->commands.len; i++) {
		const char *text = plan->commands.data[i].text, *rest = text + strspn(text, WORD " /:=@?*|()[]");
		if (strstr(text, "\n\n") || (*rest && strncmp(rest, "<<\n", 3) != 0))
			abort();
	}
}

/* Our own rules have neither "`" nor "<", and the corpus has both in its options. */
static void check_rules(const char *rules)
{
	for (const char *s = rules; s && *s; s = strchr(s, '\n') + 1)
		if (strpbrk(s, "`<\r") ||
		    (*s != '\t' && !starts_with(s, ".if feature(LUA)\n") &&
		     !starts_with(s, ".if version_before(2.8.1)\n") && !starts_with(s, ".endif\n")))
			abort();
}

static void check_backends(struct door_want *w)
{
	struct buf text = { 0 };
	MAP_FOREACH(&w->backends, e) {
		CLEAN_FREE char *rules = TAKE(((struct door_backend *)e->value)->rules);
		check_rules(rules);
	}
	MAP_FOREACH(&w->sections, e) {
		check_rules(strchr(e->value, '\n') + 1);
		*(char *)e->value = '\0';
	}
	door_config_backends(w, &text);
	const char *s = buf_str(&text);
	if (s[strspn(s, WORD " \t\n:,#/%[](){}^!")])
		abort();
	buf_fini(&text);
}

static void on_passed(void *, const char *task, uint32_t port)
{
	if (!mesh_id_valid(task) || !port)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct door_delta delta = { 0 };
	struct door_state state = { 0 };
	struct door_want want = { 0 };
	struct door_have have = { 0 };
	struct door_plan plan = { 0 };
	if (md_json_decode(&door_delta_schema, &delta, p, n, NULL, NULL) == 0)
		door_state_apply(&state, &(struct dp_delta){ .snapshot = true }, &delta);
	/* In JSON a key would be base64, which hides it from the fuzzer. */
	struct door_cert *cert = sch_new(&door_cert_schema);
	strs_add(&cert->hosts, "*.example.com");
	bytes_set(&cert->pem, p, n);
	sch_free(&door_cert_schema, map_put(&state.certs, "raw", cert));
	MAP_FOREACH(&state.routes, e)
		LIST_EACH(&((struct door_route *)e->value)->routes, struct door_route, r)
			if (r->name) /* the same holds for users */
				bytes_set(&r->users, r->name, strlen(r->name));
	door_want_update(&want, &state, DOOR_CHANGED_ALL, &(struct door_node){ 0 }, &(struct map){ 0 });
	check_map(&want.routes.text);
	check_names(&want.headers);
	check_names(&want.cookies);
	check_backends(&want);

	MAP_FOREACH(&want.backends, e)
		door_have_parse(&have, DOOR_ASK_BACKENDS, e->key, strlen(e->key));
	for (int q = 0; q < DOOR_QUESTION_MAX; q++)
		door_have_parse(&have, (enum door_question)q, (const char *)p, n);
	const char *config = map_get(&have.marks, DOOR_MARK_CONFIG);
	door_plan(&want, config ? config : "", NULL, &have, &plan);
	door_plan_idle((const char *)p, n, &plan);
	door_sessions_finished((const char *)p, n);
	door_checks_parse(&want, (const char *)p, n, on_passed, NULL);
	map_put(&want.clients, "=client/closed/", NULL);
	door_plan_forbidden(&want, &have, (const char *)p, n, &plan, &plan);
	door_plan_passed_on(&want, (const char *)p, n, &plan);
	check_commands(&plan);

	door_plan_fini(&plan);
	door_have_fini(&have);
	door_want_fini(&want);
	door_state_fini(&state);
	sch_clear(&door_delta_schema, &delta);
	return 0;
}
