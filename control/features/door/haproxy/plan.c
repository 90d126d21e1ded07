/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/plan.h"

#include <sys/param.h>

#include "control/features/door/haproxy/backends.h"
#include "control/features/door/haproxy/checks.h"
#include "control/features/door/haproxy/config.h"
#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/routes.h"
#include "control/features/door/haproxy/slots.h"
#include "control/features/door/haproxy/spares.h"

#define PAYLOAD_MAX 15000    /* A command must fit into HAProxy's buffer, which has 16 kB by default. */
#define UNUSED_MAX 2000      /* More retired servers and backends without a route cause a reload. */
#define BAN_CHANGES_MAX 64   /* HAProxy reads its whole list for each removal. */
#define CERT_CHANGES_MAX 200 /* For more certificates, a reload is faster than commands. */

struct door_command *door_plan_add(struct door_plan *p, const char *expect, char *text)
{
	vec_push(&p->commands, ((struct door_command){ .text = text, .expect = expect }));
	return &p->commands.data[p->commands.len - 1];
}

#define COMMAND(p, expect, ...) door_plan_add(p, expect, xasprintf(__VA_ARGS__))
/* A step is a command that is sent only when all earlier ones have succeeded. */
#define STEP(p, expect, ...) (COMMAND(p, expect, __VA_ARGS__)->waits = true)

/* Turns the command with this index into a step, if the plan has such a command. */
static void make_step(struct door_plan *p, size_t index)
{
	if (index < p->commands.len)
		p->commands.data[index].waits = true;
}

void door_plan_fini(struct door_plan *p)
{
	VEC_EACH(&p->commands, struct door_command, c)
		free_secret(c->text);
	vec_fini(&p->commands);
	p->reload = false;
}

static void make_ready(struct door_plan *p, const char *name, const struct door_backend *b, const struct door_server *s,
                       const struct door_have_server *old)
{
	if (old->retired)
		COMMAND(p, "changed from", "set server %s/%s addr %s", name, old->name, s->addr);
	if (old->weight != door_server_weight(b, s))
		COMMAND(p, DOOR_EMPTY_ANSWER, "set server %s/%s weight %u", name, old->name, door_server_weight(b, s));
	if (!old->ready)
		COMMAND(p, DOOR_EMPTY_ANSWER, "set server %s/%s state ready", name, old->name);
}

static void add_server(struct door_plan *p, const char *name, const struct door_backend *b, const struct door_server *s)
{
	struct buf text = { 0 };
	buf_printf(&text, "add server %s/%s ", name, s->name);
	door_config_server(b, s, &text);
	door_plan_add(p, "New server registered", buf_take_str(&text));

	COMMAND(p, DOOR_EMPTY_ANSWER, "set server %s/%s state ready", name, s->name);
	if (door_mode_is_check(b->mode))
		COMMAND(p, DOOR_EMPTY_ANSWER, "enable health %s/%s", name, s->name);
}

static void lend_slot(struct door_plan *p, const char *name, const struct door_backend *b, const struct door_server *s,
                      const struct door_have_server *slot)
{
	COMMAND(p, DOOR_EMPTY_ANSWER, "add map " DOOR_MARKS_FILE " %s %s", slot->name, s->name);

	/* The loan must be recorded first, because a slot that is not lent would never be retired. */
	size_t first = p->commands.len;
	make_ready(p, name, b, s, slot);
	make_step(p, first);
}

/* The marks name the server that gets all first attempts of a backend. server is NULL if there is none. */
static void set_first_server(struct door_plan *p, const char *backend, const char *server, const struct door_have *h)
{
	const char *installed = map_get(&h->marks, backend);
	if (server && !installed)
		COMMAND(p, DOOR_EMPTY_ANSWER, "add map " DOOR_MARKS_FILE " %s %s", backend, server);
	else if (server && !streq(server, installed))
		COMMAND(p, DOOR_EMPTY_ANSWER, "set map " DOOR_MARKS_FILE " %s %s", backend, server);
	else if (!server && installed)
		COMMAND(p, DOOR_EMPTY_ANSWER, "del map " DOOR_MARKS_FILE " %s", backend);
}

/* Returns whether the backend has run out of slots. */
static bool add_servers(struct door_plan *p, const char *name, const struct door_backend *b, const struct door_have *h)
{
	const struct map *have = map_get(&h->backends, name);
	CLEAN_VEC struct door_slots slots = { 0 };
	const char *first_server = NULL;
	bool lacks_slots = false;
	door_slots_list_unused(have, &slots);

	VEC_EACH(&b->servers, const struct door_server, s) {
		const struct door_have_server *old = map_get(have, s->name);
		const char *name_in_process = s->name;
		if (old) {
			make_ready(p, name, b, s, old);
			name_in_process = old->name;
		} else if (!door_slot_needed(h, b, s)) {
			add_server(p, name, b, s);
		} else if (slots.len) {
			slots.len--;
			name_in_process = slots.data[slots.len];
			lend_slot(p, name, b, s, map_get(have, name_in_process));
		} else {
			size_t first = p->commands.len;
			add_server(p, name, b, s);
			make_step(p, first);
			lacks_slots = true;
		}

		if (s->first)
			first_server = name_in_process;
	}

	set_first_server(p, name, first_server, h);
	return lacks_slots;
}

/* b is NULL for a backend that no route has any more. Returns how many of its servers are not wanted. */
static size_t retire_servers(struct door_plan *p, const char *name, const struct door_backend *b,
                             const struct map *have)
{
	CLEAN_MAP struct map wanted = { 0 };
	if (b) {
		VEC_EACH(&b->servers, const struct door_server, s)
			map_put(&wanted, s->name, NULL);
	}

	size_t unwanted = 0;
	MAP_FOREACH(have, e) {
		const struct door_have_server *s = e->value;
		if (map_has(&wanted, e->key) || starts_with(e->key, DOOR_SLOT_PREFIX))
			continue;

		unwanted++;
		if (s->ready)
			COMMAND(p, DOOR_EMPTY_ANSWER, "set server %s/%s state maint", name, s->name);
		if (!s->retired)
			COMMAND(p, "changed from", "set server %s/%s addr " DOOR_RETIRED_ADDR, name, s->name);
	}
	return unwanted;
}

/* A change begins by clearing its mark, so that the next round repeats it if it is cut short. */
static void unmark(struct door_plan *p, const char *key)
{
	STEP(p, DOOR_EMPTY_ANSWER, "set map " DOOR_MARKS_FILE " %s -", key);
}

static void mark(struct door_plan *p, const char *key, const char *value)
{
	STEP(p, DOOR_EMPTY_ANSWER, "set map " DOOR_MARKS_FILE " %s %s", key, value);
}

/* Returns the length of as many whole lines as fit into one command. */
static size_t payload_length(const char *text, size_t n)
{
	const char *last_newline = memrchr(text, '\n', MIN(n, PAYLOAD_MAX));
	return (size_t)(last_newline - text) + 1;
}

static void replace_map(struct door_plan *p, const char *file, const struct buf *text)
{
	STEP(p, "New version created", "prepare map %s", file);

	size_t first = p->commands.len;
	size_t offset = 0;
	while (offset < text->len) {
		const char *payload = (const char *)text->data + offset;
		size_t n = payload_length(payload, text->len - offset);
		COMMAND(p, DOOR_EMPTY_ANSWER, "add map " DOOR_VERSION " %s <<\n%.*s", file, (int)n, payload);
		offset += n;
	}
	make_step(p, first);

	STEP(p, DOOR_EMPTY_ANSWER, "commit map " DOOR_VERSION " %s", file);
}

static int line_order(struct rd a, struct rd b)
{
	int order = memcmp(a.p, b.p, MIN(rd_left(&a), rd_left(&b)));
	if (order)
		return order;
	return (int)rd_left(&a) - (int)rd_left(&b);
}

static struct rd reader_of(const struct buf *text)
{
	if (!text->data)
		return (struct rd){ 0 };
	return rd_of(text->data, text->len);
}

/* Lists the keys that a has and b lacks, and stops when they are too many. Both are sorted. */
static void missing_keys(const struct buf *a, const struct buf *b, struct str_list *out)
{
	struct rd all = reader_of(a);
	struct rd others = reader_of(b);
	struct rd line, other;

	bool more = door_next_line(&others, &other);
	while (out->n <= BAN_CHANGES_MAX && door_next_line(&all, &line)) {
		while (more && line_order(other, line) < 0)
			more = door_next_line(&others, &other);
		if (more && line_order(other, line) == 0)
			continue;

		CLEAN_FREE char *key = xstrndup((const char *)line.p, strcspn((const char *)line.p, " "));
		strs_add(out, key);
	}
}

/* Adds and removes single bans. Returns false, and plans nothing, if too many differ. */
static bool change_few_bans(struct door_plan *p, const struct buf *before, const struct buf *now)
{
	CLEAN_STRS struct str_list added = { 0 };
	CLEAN_STRS struct str_list removed = { 0 };
	missing_keys(now, before, &added);
	missing_keys(before, now, &removed);
	if (added.n + removed.n > BAN_CHANGES_MAX)
		return false;

	for (size_t i = 0; i < added.n; i++)
		COMMAND(p, DOOR_EMPTY_ANSWER, "add map " DOOR_BANS_FILE " %s 1", added.v[i]);
	for (size_t i = 0; i < removed.n; i++)
		COMMAND(p, DOOR_EMPTY_ANSWER, "del map " DOOR_BANS_FILE " %s", removed.v[i]);
	return true;
}

static bool has_mark(const struct door_have *h, const char *key, const char *value)
{
	return streq(map_get(&h->marks, key), value);
}

/* before is an earlier list of bans that the proxy may have. It may be NULL. */
static void change_bans(struct door_plan *p, const struct door_have *h, const struct door_text *want,
                        const struct door_text *before)
{
	const char *installed = map_get(&h->marks, DOOR_BANS_FILE);
	if (streq(installed, want->mark))
		return;
	unmark(p, DOOR_BANS_FILE);

	bool patched = false;
	if (before && installed && streq(installed, before->mark))
		patched = change_few_bans(p, &before->text, &want->text);
	if (!patched)
		replace_map(p, DOOR_BANS_FILE, &want->text);

	mark(p, DOOR_BANS_FILE, want->mark);
}

static void change_routes(struct door_plan *p, const struct door_have *h, const struct door_text *want)
{
	if (has_mark(h, DOOR_ROUTES_FILE, want->mark))
		return;

	unmark(p, DOOR_ROUTES_FILE);
	replace_map(p, DOOR_ROUTES_FILE, &want->text);
	mark(p, DOOR_ROUTES_FILE, want->mark);
}

static void send_cert(struct door_plan *p, const struct door_pem *c)
{
	STEP(p, "Transaction ", "set ssl cert %s <<\n%.*s", c->file, (int)c->pem.text.len,
	     (const char *)c->pem.text.data);
	STEP(p, "Success!", "commit ssl cert %s", c->file);
}

static void replace_cert(struct door_plan *p, const struct door_pem *c)
{
	unmark(p, c->file);
	send_cert(p, c);
	mark(p, c->file, c->pem.mark);
}

static void add_cert(struct door_plan *p, const struct door_pem *c)
{
	STEP(p, "New empty certificate store", "new ssl cert %s", c->file);
	send_cert(p, c);
	STEP(p, "Success!", "add ssl crt-list " DOOR_CERTS_FILE " <<\n%s %s\n", c->file, c->names);
	STEP(p, DOOR_EMPTY_ANSWER, "add map " DOOR_MARKS_FILE " %s %s", c->file, c->pem.mark);
}

static void load_certs(struct door_plan *p, const struct door_want *w, const struct door_have *h)
{
	MAP_FOREACH(&w->certs, e) {
		const struct door_pem *c = e->value;
		if (has_mark(h, c->file, c->pem.mark))
			continue;

		if (map_has(&h->marks, c->file))
			replace_cert(p, c);
		else
			add_cert(p, c);
	}
}

static bool is_stale_cert(const struct door_want *w, const char *key)
{
	return starts_with(key, DOOR_CERTS_DIR "/") && !map_has(&w->certs, key);
}

static void remove_certs(struct door_plan *p, const struct door_want *w, const struct door_have *h)
{
	MAP_FOREACH(&h->marks, e) {
		if (!is_stale_cert(w, e->key))
			continue;

		STEP(p, "deleted", "del ssl crt-list " DOOR_CERTS_FILE " %s", e->key);
		STEP(p, "deleted", "del ssl cert %s", e->key);
		STEP(p, DOOR_EMPTY_ANSWER, "del map " DOOR_MARKS_FILE " %s", e->key);
	}
}

static bool needs_reload(const struct door_want *w, const char *config, const struct door_have *h)
{
	size_t changes = 0;
	MAP_FOREACH(&w->certs, e) {
		const struct door_pem *c = e->value;
		if (has_mark(h, c->file, c->pem.mark))
			continue;
		if (c->pem.text.len > PAYLOAD_MAX || strlen(c->names) > PAYLOAD_MAX)
			return true;
		changes++;
	}

	return changes > CERT_CHANGES_MAX || !has_mark(h, DOOR_MARK_CONFIG, config);
}

static bool is_in_use(const struct door_have *h, const char *backend)
{
	const struct map *servers = map_get(&h->backends, backend);
	if (!servers)
		return false;

	MAP_FOREACH(servers, e) {
		const struct door_have_server *s = e->value;
		if (s->ready)
			return true;
	}
	return false;
}

static void hold_name(struct door_plan *p, const char *host)
{
	static const char *const shortcuts[] = { "=http", ":80=http", "=https", ":443=https" };
	CLEAN_FREE char *held = xasprintf(DOOR_FLAG_RULES "|%s|held|held", host);

	COMMAND(p, DOOR_EMPTY_ANSWER, "add map " DOOR_ROUTES_FILE " %s=held %s", host, held);
	COMMAND(p, DOOR_EMPTY_ANSWER, "add map " DOOR_ROUTES_FILE " %s/ %s", host,
	        held); /* A new name has no entry yet. */

	for (size_t i = 0; i < ARRAY_SIZE(shortcuts); i++)
		COMMAND(p, DOOR_ANY_ANSWER, "del map " DOOR_ROUTES_FILE " %s%s", host, shortcuts[i]);
	COMMAND(p, DOOR_ANY_ANSWER, "del map " DOOR_ROUTES_FILE " =sni/%s/", host);
}

/* The mark of the process's routes says which names it holds. */
void door_plan_hold(struct door_plan *p, const struct door_want *w, const struct door_have *h)
{
	CLEAN_STRS struct str_list hosts = { 0 };
	CLEAN_BUF struct buf all = { 0 };
	char held[DOOR_MARK_MAX];

	LIST_EACH(&w->guards, const struct str_pair, guard)
		if (!is_in_use(h, guard->value))
			strs_add(&hosts, guard->key);
	if (!hosts.n)
		return;

	door_sort(&hosts);
	strs_put(&all, &hosts, " ");
	door_mark(all.data, all.len, held);
	if (has_mark(h, DOOR_ROUTES_FILE, held))
		return;

	unmark(p, DOOR_ROUTES_FILE);
	STEP(p, DOOR_EMPTY_ANSWER, "add map " DOOR_ROUTES_FILE " =wait/held/ yes");
	for (size_t i = 0; i < hosts.n; i++)
		hold_name(p, hosts.v[i]);
	mark(p, DOOR_ROUTES_FILE, held);
}

/* Returns whether a new process is needed. Then nothing more is lent. */
static bool find_places(const struct door_want *w, const char *config, const struct door_have *h,
                        struct door_places *out)
{
	if (!needs_reload(w, config, h)) {
		door_places_lend(w, h, out);
		if (door_places_plan(w, h, out))
			return false;
		door_places_fini(out);
	}

	door_places_plan(w, h, out);
	return true;
}

/* Returns how many servers and backends the process has that are not wanted. */
static size_t retire_unused(struct door_plan *p, const struct door_have *h, const struct door_places *places)
{
	size_t first = p->commands.len;
	size_t unused = 0;

	MAP_FOREACH(&h->backends, e) {
		const struct door_backend *b = map_get(&places->backends, e->key);
		if (!b && p->reload) /* Until the reload, the old routes lead to the old backends. */
			continue;

		if (!b && !door_is_spare(e->key))
			unused++;
		unused += retire_servers(p, e->key, b, e->value);
	}

	make_step(p, first);
	return unused;
}

void door_plan(const struct door_want *w, const char *config, const struct door_text *bans_before,
               const struct door_have *h, struct door_plan *out)
{
	struct door_places places = { 0 };
	out->reload = find_places(w, config, h, &places);
	if (out->reload)
		door_plan_hold(out, w, h);

	/* Servers and bans also change before a reload, so that they hold if the new process does not start. */
	bool lacks_slots = false;
	MAP_FOREACH(&places.backends, e)
		if (add_servers(out, e->key, e->value, h))
			lacks_slots = true;
	LIST_EACH(&places.loans, const struct str_pair, loan)
		STEP(out, DOOR_EMPTY_ANSWER, "add map " DOOR_MARKS_FILE " %s %s", loan->key, loan->value);

	change_bans(out, h, &w->bans, bans_before);
	if (!out->reload)
		change_routes(out, h, &w->routes);

	size_t unused = retire_unused(out, h, &places);
	door_places_fini(&places);
	if (out->reload)
		return;

	load_certs(out, w, h);
	remove_certs(out, w, h);
	out->reload = unused > UNUSED_MAX || lacks_slots;
}

static const char *other_retired_addr(const char *addr)
{
	return streq(addr, DOOR_RETIRED_ADDR) ? DOOR_RETIRED_ADDR_2 : DOOR_RETIRED_ADDR;
}

bool door_plan_idle(const char *answer, size_t n, struct door_plan *out)
{
	enum { NAME, ADDR = 2, USED = 6, IDLE = 12 };
	struct rd rest = rd_of(answer, n);
	struct rd line;
	bool has_connections = false;

	while (door_next_line(&rest, &line)) {
		if (!memmem(line.p, rd_left(&line), " 127.", strlen(" 127.")))
			continue;

		struct door_words w;
		door_words_parse(line, &w);
		if (!door_is_service_backend(w.v[NAME]) || !door_is_retired_addr(w.v[ADDR]))
			continue;

		bool has_idle = !streq(w.v[IDLE], "0");
		if (has_idle)
			COMMAND(out, DOOR_ANY_ANSWER, "set server %s addr %s", w.v[NAME],
			        other_retired_addr(w.v[ADDR]));
		if (has_idle || !streq(w.v[USED], "0"))
			has_connections = true;
	}
	return has_connections;
}
