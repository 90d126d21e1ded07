/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Applies each kind of lines that why gives for a stack file, and compares all that a deploy would send before and after. */
#include "base/os/fs.h"
#include "control/model/json.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/why/file_lines.h"
#include "tests/support/commit.h"
#include "tests/support/compose.h"

#define OBJECTS                                                                                                        \
	"networks: {back: {internal: true}}\n"                                                                         \
	"volumes: {data: {}}\n"                                                                                        \
	"secrets: {key: {content: a}, kept: {content: b}}\n"                                                           \
	"configs: {conf: {content: a}, kept: {content: b}}\n"                                                          \
	"services:\n"                                                                                                  \
	"  db: {image: db, networks: [default, back], secrets: [key], configs: [conf]}\n"

/* The first service lives on defaults. The second has something to lose beside each advised key. */
static const char *const stacks[] = {
	OBJECTS "  web: {image: web}",
	OBJECTS "  web: {image: web, command: a, entrypoint: b, cap_add: [KILL], cap_drop: [MKNOD], configs: [kept],\n"
		"    secrets: [kept], labels: [kept=1], dns: 192.0.2.1, environment: [KEPT=1], ports: ['1:1'],\n"
		"    extra_hosts: {kept: 192.0.2.1}, healthcheck: {test: a, retries: 2, timeout: 1s}, tmpfs: /tmp,\n"
		"    volumes: ['data:/kept'], networks: {default: {aliases: [kept]}}, sysctls: [net.kept=1],\n"
		"    ulimits: {core: 1}, cpus: 3, mem_limit: 1G, pids_limit: 3, mem_reservation: 1G, scale: 3,\n"
		"    restart: 'on-failure:3', deploy: {labels: [kept=1], placement: {constraints: [node.id==kept]}}}",
};

static const struct advice {
	const char *flags;
	const char *changes; /* +: a value is new or has changed; -: it is gone */
	const char *keys;    /* that the service has before, or NULL */
	const char *top;     /* more lines of the file, or NULL */
} advice[] = {
	{ "--args 'sh -c \"echo $A\"'", "+Args=[sh,-c,echo $A]" },
	{ "--cap-add CHOWN", "+CapabilityAdd[CAP_CHOWN]" },
	{ "--cap-add CAP_X", "-CapabilityDrop[CAP_X]", "cap_drop: [CAP_X]" },
	{ "--cap-drop CHOWN", "+CapabilityDrop[CAP_CHOWN]" },
	{ "--cap-drop CAP_X", "-CapabilityAdd[CAP_X]", "cap_add: [CAP_X]" },
	{ "--config-add source=shop_conf,target=/c,uid=7,mode=0400",
	  "+Configs[{ConfigID:,ConfigName:shop_conf,File:{GID:0,Mode:256,Name:/c,UID:7}}]" },
	{ "--config-rm shop_conf", "-Configs[{ConfigID:,ConfigName:shop_conf,File:{GID:0,Mode:292,Name:conf,UID:0}}]",
	  "configs: [conf]" },
	{ "--constraint-add node.id==a", "+Constraints[node.id==a]" },
	{ "--constraint-rm node.id==a", "-Constraints[node.id==a]",
	  "deploy: {placement: {constraints: [node.id==a]}}" },
	{ "--container-label-rm a", "-a=1", "labels: [a=1], deploy: {labels: [a=2]}" },
	{ "--dns-add 192.0.2.2", "+Nameservers[192.0.2.2]" },
	{ "--dns-rm 192.0.2.2", "-Nameservers[192.0.2.2]", "dns: [192.0.2.2, 192.0.2.3]" },
	{ "--entrypoint sh", "+Command=[sh]" },
	{ "--env-add 'A=$b=c # d'", "+Env[A=$b=c # d] -Env[A=1]", "environment: [A=1]" },
	{ "--generic-resource-rm gpu", "-GenericResources[{DiscreteResourceSpec:{Kind:gpu,Value:1}}]",
	  "deploy: {resources: {reservations: {generic_resources: [discrete_resource_spec: {kind: gpu, value: 1}]}}}" },
	{ "--health-cmd 'a || b'", "+Test=[CMD-SHELL,a || b]" },
	{ "--health-start-period 2s", "+StartPeriod=2000000000" },
	{ "--health-timeout 2s", "+Timeout=2000000000" },
	{ "--host-add a:host-gateway", "+Hosts[host-gateway a]" },
	{ "--image next", "+Image=next +com.docker.stack.image=next" },
	{ "--label-add a=1", "+a=1", "labels: [a=1]" },
	{ "--label-add mesh.allow.from=db:1,shop_db:1,shop_db,other_db,shop_x,@shop,outside",
	  "+mesh.allow.from=db:1,db,other_db,shop_x,@shop,outside" },
	{ "--label-add mesh.allow.to=shop_db:5432,dns:shop_db.test", "+mesh.allow.to=db:5432,dns:shop_db.test" },
	{ "--label-add a=shop_db", "+a=shop_db" },
	{ "--label-rm a", "-a=2", "labels: [a=1], deploy: {labels: [a=2]}" },
	{ "--limit-cpu 0.5", "+NanoCPUs=500000000", "deploy: {resources: {reservations: {cpus: '0.5'}}}" },
	{ "--limit-memory 8M", "+MemoryBytes=8388608", "mem_reservation: 8M" },
	{ "--limit-pids 9", "+Pids=9" },
	{ "--limit-memory 0 --limit-cpu 0 --limit-pids 0", "-MemoryBytes=8388608 -NanoCPUs=1000000000 -Pids=9",
	  "mem_limit: 8M, cpus: 1, pids_limit: 9" },
	{ "--log-driver json-file", "+Name=json-file -gelf-address=a",
	  "logging: {driver: gelf, options: {gelf-address: a}}" },
	{ "--log-driver gelf --log-opt gelf-address=b", "+gelf-address=b",
	  "logging: {driver: gelf, options: {gelf-address: a, tag: kept}}" },
	{ "--mount-add type=tmpfs,target=/d", "+Mounts[{Target:/d,Type:tmpfs}]" },
	{ "--mount-add source=new,target=/d",
	  "+Mounts[{Source:shop_new,Target:/d,Type:volume,VolumeOptions:{Labels:{" STACK_LABEL ":shop}}}]" },
	{ "--mount-add type=bind,src=/a,dst=/d,ro", "+Mounts[{ReadOnly:true,Source:/a,Target:/d,Type:bind}]" },
	{ "--mount-rm /d", "-Mounts[{Source:/a,Target:/d,Type:bind}]", "volumes: ['/a:/d']" },
	{ "--network-add shop_back", "+Networks[{Aliases:[web],Target:shop_back}]" },
	{ "--network-add shop_back", "+Networks[{Aliases:[web],Target:shop_back}]",
	  .top = "networks: {default: {name: outer, external: true}}" },
	{ "--network-add outer",
	  "+Networks[{Aliases:[web],Target:outer}] +networks[{external:true,key:outer,name:outer}]",
	  "networks: [back]" },
	{ "--network-add shop_db-net",
	  "+Networks[{Aliases:[web],Target:shop_db-net}] +networks[{external:true,key:shop_db-net,name:shop_db-net}]" },
	{ "--network-rm shop_default --network-add shop_back",
	  "+Networks[{Aliases:[web],Target:shop_back}] -Networks[{Aliases:[kept,web],Target:shop_default}]",
	  "networks: {default: {aliases: [kept]}}" },
	{ "--publish-add 80:81/udp", "+Ports[{Protocol:udp,PublishMode:ingress,PublishedPort:80,TargetPort:81}]" },
	{ "--publish-add published=80,target=81,mode=host",
	  "+Ports[{Protocol:tcp,PublishMode:host,PublishedPort:80,TargetPort:81}]" },
	{ "--publish-rm 81", "-Ports[{Protocol:tcp,PublishMode:ingress,PublishedPort:80,TargetPort:81}]",
	  "ports: ['80:81']" },
	{ "--read-only=false", "-ReadOnly=true", "read_only: true" },
	{ "--replicas 2", "+Replicas=2" },
	{ "--replicas-max-per-node 0", "-MaxReplicas=1", "deploy: {placement: {max_replicas_per_node: 1}}" },
	{ "--reserve-cpu 0.5", "+NanoCPUs=500000000", "cpus: 0.5" },
	{ "--reserve-memory 8M", "+MemoryBytes=8388608", "mem_limit: 8M" },
	{ "--restart-condition any", "+Condition=any" },
	{ "--secret-add shop_key",
	  "+Secrets[{File:{GID:0,Mode:292,Name:shop_key,UID:0},SecretID:,SecretName:shop_key}]" },
	{ "--secret-add outer", "+Secrets[{File:{GID:0,Mode:292,Name:outer,UID:0},SecretID:,SecretName:outer}] "
	                        "+secrets[{external:true,key:outer,name:outer}]" },
	{ "--secret-rm shop_key", "-Secrets[{File:{GID:0,Mode:292,Name:key,UID:0},SecretID:,SecretName:shop_key}]",
	  "secrets: [key]" },
	{ "--stop-signal SIGTERM", "+StopSignal=SIGTERM" },
	{ "--sysctl-rm net.a", "-net.a=1", "sysctls: [net.a=1]" },
	{ "--ulimit-add nofile=9", "+Ulimits[{Hard:9,Name:nofile,Soft:9}] -Ulimits[{Hard:2,Name:nofile,Soft:1}]",
	  "ulimits: {nofile: {soft: 1, hard: 2}}" },
	{ "--ulimit-rm nofile", "-Ulimits[{Hard:1,Name:nofile,Soft:1}]", "ulimits: {nofile: 1}" },
	{ "--user 7:7", "+User=7:7" },
	{ "--workdir /", "+Dir=/" },
};

/* ---- the deploy ---- */

static const char *no_variable(void *, const char *)
{
	return NULL;
}

static void load_both(struct compose *c, const char *first, const char *second)
{
	static const struct compose_opts opts = { .env = { no_variable }, .workdir = "/" };
	const struct compose_file files[] = { { "first", first, strlen(first) }, { "second", second, strlen(second) } };
	struct mesh_err err = { 0 };
	if (compose_load(c, files, 2, &opts, &err))
		fail_msg("%s\n%s", err.msg, second);
}

static json_t *plan_both(const char *first, const char *second)
{
	struct compose c = { 0 };
	struct mesh_err err = { 0 };
	json_t *plan = NULL;

	load_both(&c, first, second);
	if (compose_plan(&c, "shop", &plan, &err))
		fail_msg("%s\n%s", err.msg, second);
	if (c.warnings.n)
		fail_msg("%s\n%s", c.warnings.v[0], second);
	compose_fini(&c);
	json_object_del(plan, "places");
	return plan;
}

static void read_into(const struct schema *schema, void *spec, const json_t *body)
{
	if (body)
		assert_int_equal(md_json_read(schema, spec, body, "", NULL, NULL), 0);
}

/* The id of each object is its name. */
static struct store *store_of(const json_t *plan)
{
	struct store *s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);

	EACH(one, jo(plan, "networks")) {
		struct md_network *o = store_tx_create(tx, STORE_NETWORK, js(one, "name"));
		read_into(&md_network_spec_schema, &o->spec, jo(one, "body"));
		str_set(&o->spec.name, js(one, "name"));
	}
	EACH(one, jo(plan, "secrets")) {
		struct md_secret *o = store_tx_create(tx, STORE_SECRET, js(one, "name"));
		read_into(&md_secret_spec_schema, &o->spec, jo(one, "body"));
	}
	EACH(one, jo(plan, "configs")) {
		struct md_config *o = store_tx_create(tx, STORE_CONFIG, js(one, "name"));
		read_into(&md_config_spec_schema, &o->spec, jo(one, "body"));
	}
	EACH(one, jo(plan, "services")) {
		struct md_service *o = store_tx_create(tx, STORE_SERVICE, js(one, "key"));
		read_into(&md_service_spec_schema, &o->spec, jo(one, "body"));
	}
	commit_tx(s, tx);
	return s;
}

/* ---- the user ---- */

static bool mentions(const struct cv *v, const char *word)
{
	CV_EACH(v, it)
		if (mentions(it->v, word))
			return true;
	return streq(cv_text(v), word);
}

static void take_out(struct cv *from, char *path, const char *word)
{
	for (const char *key; (key = strsep(&path, "."));)
		from = cv_get(from, key);
	CV_EACH(from, it)
		if (it->key ? streq(it->key, word) : mentions(it->v, word))
			it->v->flags |= CV_RESET;
}

static void obey_comment(struct compose *c, const char *line)
{
	struct cv *web = cv_get(cv_get(c->root, "services"), "web");
	char word[100], path[100];
	int words = sscanf(line, " # remove %99s from %99s", word, path);

	if (words == 2)
		take_out(web, path, word);
	else if (words == 1)
		cv_del(web, word);
	else if (strstr(line, "also list default") && !cv_get(web, "networks"))
		cv_member(&c->arena, cv_member(&c->arena, web, "networks"), "default");
	drop_resets(web);
}

/* ---- the comparison ---- */

static char *without_quotes(const json_t *v)
{
	char *text = json_dumps(v, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY), *to = text;
	for (const char *p = text; *p; p++)
		if (*p != '"')
			*to++ = *p;
	*to = '\0';
	return text;
}

static bool has_element(const json_t *array, const json_t *v)
{
	EACH(one, (json_t *)array)
		if (json_equal(one, v))
			return true;
	return false;
}

/* Lists what a has and b lacks. A changed value is listed only with the sign +. */
static void list_extra(char sign, const char *name, json_t *a, json_t *b, struct str_list *out)
{
	const char *key;
	json_t *member;

	if (json_is_object(a)) {
		json_object_foreach(a, key, member)
			list_extra(sign, key, member, json_object_get(b, key), out);
	} else if (streq(name, "services")) {
		EACH(one, a)
			list_extra(sign, "", one, list_find(b, "key", js(one, "key")), out);
	} else if (json_is_array(a) && !word_matches("Args Command Test", name)) {
		EACH(one, a) {
			CLEAN_FREE char *text = without_quotes(one);
			if (!has_element(b, one))
				strs_addf(out, "%c%s[%s]", sign, name, text);
		}
	} else if (!b || (sign == '+' && !json_equal(a, b))) {
		CLEAN_FREE char *text = without_quotes(a);
		strs_addf(out, "%c%s=%s", sign, name, text);
	}
}

static bool does_what_it_says(const char *stack, const struct advice *a)
{
	CLEAN_FREE char *more = xasprintf("services: {web: {%s}}\n%s", a->keys ?: "", a->top ?: "");
	CLEAN_BUF struct buf edited = { 0 }, lines = { 0 }, got = { 0 };
	JSON_CLEAN before = plan_both(stack, more);

	struct store *s = store_of(before);
	struct finding f = { 0 };
	finding_update(&f, "shop_web", NULL, "%s", a->flags);
	why_advise_files(s, &f);
	store_free(s);
	assert_int_equal(f.commands.n, 0);

	struct compose c = { 0 };
	load_both(&c, stack, more);
	for (size_t i = 0; i < f.lines.n; i++)
		obey_comment(&c, f.lines.v[i]);
	compose_emit(&c, &edited);
	compose_fini(&c);
	strs_put(&lines, &f.lines, "\n");
	bool only_comments = starts_with(f.lines.v[f.lines.n - 1], "    #");
	buf_puts(&lines, only_comments ? "\n    {}\n" : "\n");
	sch_clear(&why_finding_schema, &f);

	JSON_CLEAN after = plan_both(buf_str(&edited), buf_str(&lines));
	CLEAN_STRS struct str_list changes = { 0 };
	list_extra('+', "", after, before, &changes);
	list_extra('-', "", before, after, &changes);
	strs_sort(&changes);
	strs_put(&got, &changes, " ");
	if (streq(buf_str(&got), a->changes))
		return true;
	print_error("%swant %s\ngot  %s\n", buf_str(&lines), a->changes, buf_str(&got));
	return false;
}

static void lines_change_nothing_else(void **)
{
	unsigned wrong = 0;
	for (size_t i = 0; i < ARRAY_SIZE(advice); i++)
		for (size_t k = 0; k < ARRAY_SIZE(stacks); k++)
			wrong += !does_what_it_says(stacks[k], &advice[i]);
	assert_int_equal(wrong, 0);
}

static bool is_applied(const char *flag)
{
	for (size_t i = 0; i < ARRAY_SIZE(advice); i++) {
		const char *at = strstr(advice[i].flags, flag);
		if (at && strchr(" =", at[strlen(flag)]))
			return true;
	}
	return false;
}

static void each_flag_is_applied(void **)
{
	CLEAN_BUF struct buf source = { 0 };
	unsigned rows = 0;
	assert_int_equal(fs_read("control/why/file_lines.c", 1 << 20, &source, NULL), 0);

	for (const char *p = buf_str(&source); (p = strstr(p, "\"--")); rows++) {
		p++;
		CLEAN_FREE char *flag = xstrndup(p, strcspn(p, "\"%"));
		if (!is_applied(flag))
			fail_msg("%s needs a row in this test", flag);
	}
	assert_true(rows > 40);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lines_change_nothing_else),
		cmocka_unit_test(each_flag_is_applied),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
