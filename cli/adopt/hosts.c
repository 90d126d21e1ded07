/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/hosts.h"

#include <stdarg.h>

#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

#define OUTPUT_MAX (256u << 20)
#define OUTPUT_BEGINS "mesh-adopt-output" /* a login shell may print something before it */

static const char steps_common[] = {
#embed "steps/common.sh" suffix(, 0)
};
static const char steps_volumes[] = {
#embed "steps/volumes.sh" suffix(, 0)
};
static const char steps_docker[] = {
#embed "steps/docker.sh" suffix(, 0)
};
static const char steps_meshd[] = {
#embed "steps/meshd.sh" suffix(, 0)
};
static const char steps_machine[] = {
#embed "steps/machine.sh" suffix(, 0)
};

/* ---- machines ---- */

int host_add(struct adoption *a, const char *target, struct mesh_err *err)
{
	struct remote r = { 0 };
	int rc = remote_parse(target, &r, err);

	if (rc)
		return rc;
	struct host *h = XNEW(struct host);
	*h = (struct host){ .a = a, .index = a->hosts.len, .lock = -1, .target = xstrdup(target) };
	vec_push(&a->hosts, h);
	fleet_ssh_flags(a->c, &r);
	book_share(&r);
	fleet_add(&a->fleet, &r);
	return 0;
}

void hosts_fini(struct adoption *a)
{
	for (size_t i = 0; i < a->hosts.len; i++) {
		struct host *h = a->hosts.data[i];
		for (enum engine e = 0; e < ENGINE_MAX; e++)
			host_disconnect(h, e);
		if (h->lock >= 0)
			close(h->lock);
		json_decref(h->look);
		json_decref(h->info);
		json_decref(h->result);
		free(h->target);
		free(h);
	}
	vec_fini(&a->hosts);
}

struct machine *host_machine(const struct host *h)
{
	return &h->a->fleet.all.data[h->index];
}

const char *host_name(const struct host *h)
{
	return machine_name(host_machine(h));
}

struct host *host_find(const struct adoption *a, const char *name)
{
	for (size_t i = 0; i < a->hosts.len; i++)
		if (streq(host_name(a->hosts.data[i]), name))
			return a->hosts.data[i];
	return NULL;
}

const json_t *host_node(const struct host *h)
{
	return list_find(jo(h->a->survey, "Nodes"), "Description.Hostname", host_name(h));
}

json_t *host_node_request(const struct host *h)
{
	const json_t *machine = list_find(jo(h->a->survey, "Machines"), "Name", host_name(h));
	const char *advertised = js(machine, "Info.Swarm.NodeAddr");
	CLEAN_FREE char *seen = node_address(host_node(h));
	json_t *body = h->index ? json_object() : json_deep_copy(jo(h->a->plan, "Init"));

	json_object_update(body, jo(machine, "Joined"));
	jset(body, "AdvertiseAddr", json_string(*advertised ? advertised : seen));
	return body;
}

bool host_in_swarm(const struct host *h)
{
	return !streq(js(h->info, "Swarm.LocalNodeState"), "inactive");
}

static int on_machine(struct machine *m, struct mesh_err *err)
{
	struct adoption *a = CONTAINER_OF(m->fleet, struct adoption, fleet);

	return a->each(a->hosts.data[m - m->fleet->all.data], err);
}

int hosts_each(struct adoption *a, int (*fn)(struct host *, struct mesh_err *), struct mesh_err *err)
{
	int rc = 0;

	a->each = fn;
	fleet_each(&a->fleet, on_machine);
	VEC_EACH(&a->fleet.all, struct machine, m) {
		if (m->rc < 0 && rc)
			fprintf(stderr, "%s: %s\n", machine_name(m), mesh_err_text(&m->why, m->rc));
		else if (m->rc < 0)
			rc = mesh_fail(err, MESH_E_RUNTIME, "%s: %s", machine_name(m), mesh_err_text(&m->why, m->rc));
		m->rc = 0;
	}
	return rc;
}

size_t hosts_in_swarm(const struct adoption *a)
{
	size_t n = 0;

	for (size_t i = 0; i < a->hosts.len; i++)
		n += host_in_swarm(a->hosts.data[i]);
	return n;
}

size_t hosts_marked(const struct adoption *a, const char *mark)
{
	size_t n = 0;

	for (size_t i = 0; i < a->hosts.len; i++)
		n += !!list_find(jo(a->hosts.data[i]->look, "Marks"), "", mark);
	return n;
}

int host_look(struct host *h, struct mesh_err *err)
{
	json_decref(TAKE(h->look));
	json_decref(TAKE(h->info));
	int rc = host_step(h, "look", NULL, &h->look, err);
	if (!rc && api_get(host_api(h, DOCKER), &h->info, err, "/info"))
		rc = mesh_fail(err, MESH_E_RUNTIME, "Docker's engine does not answer: systemctl start docker");
	return rc;
}

int host_lock(struct host *h, struct mesh_err *err)
{
	char echo = 0;

	if (h->lock >= 0)
		return 0;
	h->lock = remote_dial(&host_machine(h)->at, "flock -w 5 /run/mesh-adopt.lock cat", err);
	if (h->lock < 0)
		return h->lock;
	if (write(h->lock, "\1", 1) == 1)
		while (read(h->lock, &echo, 1) == 1 && echo != 1)
			;
	return echo == 1 ? 0 : mesh_fail(err, MESH_E_CONFLICT, "another `swarm adopt` is at work there");
}

/* Another adoption may have run while the user read the plan. */
static int take(struct host *h, struct mesh_err *err)
{
	JSON_CLEAN marks = json_incref(jo(h->look, "Marks"));
	bool in_swarm = host_in_swarm(h);
	int rc = host_look(h, err);

	if (!rc && (!json_equal(marks, jo(h->look, "Marks")) || in_swarm != host_in_swarm(h)))
		rc = mesh_fail(err, MESH_E_CONFLICT, "it has changed since the plan was made: run the command again");
	return rc ?: host_do(h, "begin", host_name(h->a->hosts.data[0]), err);
}

/* ---- daemons ---- */

static int dial(void *arg, struct mesh_err *err)
{
	static const char *const commands[ENGINE_MAX] = {
		[DOCKER] = "docker -H unix:///var/run/docker.sock system dial-stdio",
		[MESHD] = "meshctl -H unix:///run/mesh/mesh.sock system dial-stdio",
		[TRIAL] = "meshctl -H unix:///run/mesh-adopt/trial/sock system dial-stdio",
	};
	const struct link *l = arg;

	return remote_dial(&host_machine(l->host)->at, commands[l - l->host->links], err);
}

struct cli *host_api(struct host *h, enum engine e)
{
	struct link *l = &h->links[e];
	struct mesh_err repeats; /* the caller's request fails alike */

	if (!l->c.http) {
		*l = (struct link){ .host = h, .c.host = xasprintf("ssh://%s", host_machine(h)->at.target) };
		l->c.http = http_new(l->c.host);
		l->c.http->dial = dial;
		l->c.http->dial_arg = l;
	}
	if (!l->c.api_minor && api_ping(&l->c, &repeats))
		l->c.api_minor = 0;
	return &l->c;
}

struct cli *manager_api(struct adoption *a, enum engine e)
{
	return host_api(a->hosts.data[0], e);
}

void host_disconnect(struct host *h, enum engine e)
{
	remote_api_fini(&h->links[e].c);
}

/* ---- steps ---- */

static void put_step(const char *call, const struct str_list *words, struct buf *settings, struct buf *script)
{
	buf_printf(script, "echo " OUTPUT_BEGINS "\n%s", call);
	for (size_t i = 0; words && i < words->n; i++) {
		CLEAN_FREE char *name = xasprintf("word%zu", i);
		shell_set(settings, name, words->v[i]);
		buf_printf(script, " \"$%s\"", name);
	}
}

static int run_step(struct host *h, const char *call, const struct str_list *words, struct remote_run *run,
                    struct mesh_err *err)
{
	CLEAN_BUF struct buf settings = { 0 }, script = { 0 };

	shell_set(&settings, "docker_root", js(h->info, "DockerRootDir"));
	buf_printf(&script, "%s%s%s%s%senter\n", steps_common, steps_volumes, steps_docker, steps_meshd, steps_machine);
	put_step(call, words, &settings, &script);
	run->settings = buf_str(&settings);
	run->script = buf_str(&script);
	return remote_run(&host_machine(h)->at, run, err);
}

static int read_answer(const char *call, struct buf *said, json_t **out, struct mesh_err *err)
{
	const char *text = strstr(buf_str(said), OUTPUT_BEGINS);

	if (!text || (out && !(*out = json_loads(text + strlen(OUTPUT_BEGINS), 0, NULL))))
		return mesh_fail(err, MESH_E_PROTOCOL, "the answer to '%s' is not whole", call);
	return 0;
}

int host_step(struct host *h, const char *call, const struct str_list *words, json_t **out, struct mesh_err *err)
{
	struct remote_run run = { .out_max = OUTPUT_MAX };
	int rc = run_step(h, call, words, &run, err) ?: read_answer(call, &run.out, out, err);

	buf_fini_secret(&run.out);
	return rc;
}

int local_step(const char *call, const struct str_list *words, json_t **out, struct mesh_err *err)
{
	CLEAN_BUF struct buf input = { 0 }, script = { 0 }, said = { 0 };

	put_step(call, words, &input, &script);
	buf_printf(&input, "%s%s%s\n", steps_common, steps_machine, buf_str(&script));
	int rc = program_run((const char *const[]){ "sh", NULL }, &input, false, &said, err);
	if (rc > 0)
		return mesh_fail(err, MESH_E_RUNTIME, "the step '%s' fails on this computer", call);
	return rc ?: read_answer(call, &said, out, err);
}

int host_do(struct host *h, const char *call, const char *word, struct mesh_err *err)
{
	CLEAN_STRS struct str_list words = { 0 };

	if (word)
		strs_add(&words, word);
	return host_step(h, call, &words, NULL, err);
}

int record_store(struct adoption *a, const char *name, const json_t *value, struct mesh_err *err)
{
	CLEAN_FREE char *text = json_dumps(value, JSON_COMPACT);
	CLEAN_FREE char *call = xasprintf("store %s %zu", name, strlen(text));
	CLEAN_CLOSE int fd = program_input(&(struct buf){ .data = (uint8_t *)text, .len = strlen(text) }, err);
	CLEAN_FREE char *path = xasprintf("/proc/self/fd/%d", fd);
	struct remote_run run = { .file = path };
	int rc = fd < 0 ? fd : run_step(a->hosts.data[0], call, NULL, &run, err);

	buf_fini(&run.out);
	return rc;
}

/* ---- the user ---- */

void adoption_say(struct adoption *a, const char *fmt, ...)
{
	va_list ap;

	if (a->json)
		return;
	screen_free(&a->fleet.screen);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
	fflush(stdout);
}

int adoption_confirm(struct adoption *a, const char *question, struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };

	adopt_plan_format(a->plan, &text);
	if (text.len)
		adoption_say(a, "%.*s", (int)text.len - 1, buf_str(&text));
	if (json_array_size(jo(a->plan, "Errors")))
		return mesh_fail(err, MESH_E_INVALID, "nothing was changed, because the plan has errors");
	if (flag_bool(a->c, "dry-run"))
		return 1;
	if (!flag_bool(a->c, "yes") && (!isatty(0) || a->json))
		return mesh_fail(err, MESH_E_USAGE, "nothing was changed: add --yes to go on without a question");
	a->fleet.screen.quiet = a->json;
	return adoption_ask(a, question, "nothing was changed", err) ?: hosts_each(a, host_lock, err) ?: hosts_each(a, take, err);
}

int adoption_ask(struct adoption *a, const char *question, const char *refused, struct mesh_err *err)
{
	screen_free(&a->fleet.screen);
	return flag_bool(a->c, "yes") || confirm(question) ? 0 : mesh_fail(err, MESH_E_RUNTIME, "%s", refused);
}

int adoption_await(struct adoption *a, double seconds, int (*check)(struct adoption *, void *, struct mesh_err *),
                   void *arg, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 200 * NS_PER_MS,
		                 .deadline_ns = poller_deadline((int64_t)(seconds * 1e9)) };

	for (;; poller_sleep(&poller)) {
		int rc = check(a, arg, err);
		if (!rc || poller_expired(&poller))
			return rc;
	}
}
