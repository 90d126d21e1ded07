/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the key of a stack may change, and that somebody has decided it for each field, label and route. */
#include "base/spec/folders.h"
#include "base/spec/warning_keys.h"
#include "control/api/access/access.h"
#include "control/api/access/stack_routes.h"
#include "control/api/router.h"
#include "control/manager/admission/stack_fields.h"
#include "control/model/labels/known.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/one_off.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "tests/support/api_asks.h"

/* ---- everything is classified ---- */

static void expect_classified(const char *path, const struct schema *s)
{
	for (const struct sch_field *f = s->fields; f < s->fields + s->n; f++) {
		CLEAN_FREE char *inner = xasprintf("%s%s%s", path, *path ? "." : "", f->name);
		enum field_class class = field_class_of(path, f->name);
		if (class == FIELD_UNLISTED && !field_is_struct(f))
			fail_msg("%s has no class in control/manager/admission/stack_fields.c", inner);
		if (class == FIELD_UNLISTED || (class == FIELD_OWN && f->type == SCH_LIST_OF))
			expect_classified(inner, f->sub);
	}
}

static void each_field_has_a_class(void **)
{
	expect_classified("", &md_service_spec_schema);
	expect_classified(FIELDS_NETWORK, &md_network_spec_schema);
	expect_classified(FIELDS_SECRET, &md_secret_spec_schema);
	expect_classified(FIELDS_SECRET, &md_config_spec_schema);
}

static void each_label_has_a_class(void **)
{
	const char *label;
	for (size_t i = 0; (label = md_known_label_at(i)); i++)
		if (label_class_of(LABEL_SERVICE, label) == FIELD_UNLISTED)
			fail_msg("%s has no class in control/manager/admission/stack_fields.c", label);
	for (unsigned i = 0; (label = label_pattern_at(i)); i++)
		if (label_belongs(label, LABEL_CONTAINER) && label_class_of(LABEL_CONTAINER, label) == FIELD_UNLISTED)
			fail_msg("%s has no class in control/manager/admission/stack_fields.c", label);
}

#define KEY API_STACK_HEADER ": shop\r\n" API_USER_HEADER ": ci\r\n"

/* A new route goes either into control/api/access/stack_routes.c, or here. */
static const char *const closed[] = {
	"GET /system/df",
	"GET /plugins",
	"GET /plugins/{*}",
	"POST /plugins/{*}",
	"DELETE /plugins/{*}",
	"POST /session",
	"POST /grpc",
	"GET /metrics",
	"GET /_mesh/node",
	"GET /_mesh/stats",
	"GET /_mesh/delivery",
	"GET /_mesh/refusals",
	"GET /_mesh/trace",
	"GET /_mesh/doctor",
	"GET /_mesh/why",
	"GET /_mesh/why/anonymous-volumes",
	"GET /_mesh/tasks",
	"GET /_mesh/images",
	"GET /_mesh/nodes/{}",
	"GET /_mesh/encryption",
	"POST /_mesh/services/{}/rebalance",
	"POST /_mesh/tasks/{}/restart",
	"POST /_mesh/networks/{}/update",
	"GET /_mesh/swarm/backup",
	"POST /_mesh/swarm/restore",
	"POST /_mesh/swarm/drill",
	"POST /_mesh/images/load",
	"POST /_mesh/images/prune",
	"GET /_mesh/volumes/{}",
	"DELETE /_mesh/volumes/{}",
	"GET /_mesh/users",
	"POST /_mesh/users/{}",
	"POST /_mesh/stacks/{}/users/{}",
	"DELETE /_mesh/users/{}",
	"POST /_mesh/dashboard/certificate",
	"POST /_mesh/dashboard/tickets",
	"POST /_mesh/dashboard/tickets/check",
	"GET /swarm",
	"POST /swarm/init",
	"POST /swarm/join",
	"POST /swarm/leave",
	"POST /swarm/update",
	"GET /swarm/unlockkey",
	"POST /swarm/unlock",
	"DELETE /nodes/{}",
	"POST /nodes/{}/update",
	"POST /networks/prune",
	"DELETE /networks/{}",
	"POST /networks/{}/connect",
	"POST /networks/{}/disconnect",
	"DELETE /secrets/{}",
	"DELETE /configs/{}",
	"POST /containers/create",
	"POST /containers/prune",
	"GET /containers/{}/top",
	"POST /containers/{}/kill",
	"POST /containers/{}/stop",
	"POST /containers/{}/start",
	"POST /containers/{}/restart",
	"GET /containers/{}/attach/ws",
	"POST /containers/{}/pause",
	"POST /containers/{}/unpause",
	"POST /containers/{}/rename",
	"POST /containers/{}/update",
	"GET /containers/{}/changes",
	"GET /containers/{}/export",
	"DELETE /containers/{}",
	"DELETE /containers/{}/{}",
	"GET /containers/{}/{}/json",
	"GET /images/json",
	"POST /images/create",
	"POST /images/load",
	"POST /images/prune",
	"GET /images/search",
	"GET /images/get",
	"GET /images/{*}/history",
	"GET /images/{*}/get",
	"POST /images/{*}/tag",
	"POST /images/{*}/push",
	"DELETE /images/{*}",
	"POST /build",
	"POST /build/prune",
	"POST /commit",
	"GET /volumes",
	"POST /volumes/create",
	"POST /volumes/prune",
	"GET /volumes/{*}",
	"DELETE /volumes/{*}",
	"GET /_mesh/addresses",
	"POST /_mesh/addresses",
	"GET /_mesh/addresses/{}",
	"POST /_mesh/addresses/{}/move",
	"DELETE /_mesh/addresses/{}",
	"GET /_mesh/backup",
	"POST /_mesh/backup",
	"DELETE /_mesh/backup",
	"POST /_mesh/backup/run",
	"POST /_mesh/backup/cancel",
	"POST /_mesh/backup/resume",
	"POST /_mesh/backup/images",
	"POST /_mesh/backup/targets",
	"GET /_mesh/backup/restore",
	"POST /_mesh/backup/restore",
	"POST /_mesh/backup/restore/abandon",
	"POST /_mesh/bench",
	"GET /_mesh/routes",
	"GET /_mesh/routes/settings",
	"POST /_mesh/routes/settings",
	"GET /_mesh/certificates",
	"POST /_mesh/certificates/renew",
	"GET /_mesh/certificates/root",
	"POST /_mesh/certificates/root/rotate",
	"GET /_mesh/certificates/acme",
	"POST /_mesh/certificates/acme",
	"GET /_mesh/dns",
	"POST /_mesh/dns/records",
	"POST /_mesh/dns/forwards",
	"POST /_mesh/dns/remove",
	"GET /_mesh/follows",
	"GET /_mesh/follows/{}",
	"POST /_mesh/follows/{}/repository",
	"DELETE /_mesh/follows/{}/repository",
	"POST /_mesh/follows/{}/settings",
	"POST /_mesh/follows/{}/resume",
	"POST /_mesh/follows/{}/approve",
	"POST /_mesh/follows/{}/notify",
	"DELETE /_mesh/follows/{}/notify",
	"POST /.well-known/mesh/push/{}",
	"GET /_mesh/notify",
	"POST /_mesh/notify",
	"POST /_mesh/notify/test",
	"GET /_mesh/policy",
	"GET /_mesh/policy/test",
	"GET /_mesh/policy/seen",
	"GET /_mesh/bans",
	"POST /_mesh/bans",
	"POST /_mesh/bans/remove",
	"GET /_mesh/pools",
	"GET /_mesh/pools/{}",
	"POST /_mesh/pools/create",
	"POST /_mesh/pools/{}/update",
	"DELETE /_mesh/pools/{}",
	"DELETE /_mesh/pools/{}/machines/{}",
	"GET /_mesh/reboots",
	"POST /_mesh/reboots",
	"DELETE /_mesh/reboots",
	"DELETE /_mesh/stacks/{}",
	"GET /_mesh/secrets/{}/releases",
	"GET /_mesh/configs/{}/releases",
	"GET /_mesh/usage",
	"GET /_mesh/usage/nodes/{}",
	"GET /_mesh/usage/services/{}",
	"GET /_mesh/node/data",
	"GET /_mesh/node/frozen",
	"POST /_mesh/node/thaw",
	"POST /_mesh/folders/answer",
	"GET /_mesh/data",
	"GET /_mesh/volumes/{}/backup",
	"POST /_mesh/volumes/{}/backup",
	"PUT /_mesh/volumes/archive",
	"PUT /_mesh/volumes/{}/restore",
	"GET /_mesh/volumes/{}/successor",
	"POST /_mesh/volumes/{}/forget",
	"POST /_mesh/volumes/{}/use",
	"GET /_mesh/moves",
	"GET /_mesh/moves/{}",
	"POST /_mesh/volumes/{}/move",
	"DELETE /_mesh/volumes/{}/move",
	"POST /_mesh/volumes/prune",
	"GET /_mesh/nodes/{}/drain",
	"GET /_mesh/vpn",
	"POST /_mesh/vpn/enable",
	"POST /_mesh/vpn/disable",
	"GET /_mesh/vpn/peers",
	"POST /_mesh/vpn/peers",
	"DELETE /_mesh/vpn/peers/{}",
};

static bool is_listed_as_closed(const struct route *row)
{
	CLEAN_FREE char *name = xasprintf("%s %s", row->method, row->pattern);
	for (size_t i = 0; i < ARRAY_SIZE(closed); i++)
		if (streq(closed[i], name))
			return true;
	return false;
}

static void each_route_is_open_or_closed(void **)
{
	const struct route *row;
	for (size_t i = 0; (row = api_route_at(i)); i++) {
		bool is_closed = stack_access_of(row->method, row->pattern) == STACK_CLOSED;
		if (is_closed != is_listed_as_closed(row))
			fail_msg("decide whether a stack's key may call %s %s", row->method, row->pattern);
		if (!is_closed)
			continue;

		struct http h;
		assert_int_equal(http_open(&h, server.path), 0);
		if (http_do(&h, row->method, row->pattern, KEY, NULL) != 403)
			fail_msg("%s %s is open", row->method, row->pattern);
		http_close(&h);
	}
}

/* ---- two stacks ---- */

/* In these texts, ' stands for ". */
static json_t *parse(const char *text)
{
	CLEAN_FREE char *copy = xstrdup(text);
	for (char *p = copy; *p; p++)
		*p = *p == '\'' ? '"' : *p;
	json_t *j = json_loads(copy, 0, NULL);
	if (!j)
		fail_msg("no JSON: %s", text);
	return j;
}

static int post(const char *headers, const char *path, const json_t *j)
{
	CLEAN_FREE char *text = json_dumps(j, 0);
	return http_do(&client, "POST", path, headers, text);
}

static int post_text(const char *headers, const char *path, const char *text)
{
	json_auto_t *j = parse(text);
	return post(headers, path, j);
}

#define IN(stack) "'Labels':{'" MD_LABEL_STACK "':'" stack "'}"
#define TASK(members) "{'TaskTemplate':{" members "}}"
#define CONTAINER(members) TASK("'ContainerSpec':{" members "}")
#define MOUNT(members) CONTAINER("'Mounts':[{'Target':'/m'," members "}]")
#define BIND(source) MOUNT("'Type':'bind','Source':'" source "'")
#define VOLUME(source) MOUNT("'Type':'volume','Source':'" source "'")
#define SECRET(name) CONTAINER("'Secrets':[{'SecretName':'" name "','File':{'Name':'s'}}]")
#define NETWORK(name) TASK("'Networks':[{'Target':'" name "'}]")
#define LABEL(key, value) "{'Labels':{'" key "':'" value "'}}"
#define PORT "{'EndpointSpec':{'Ports':[{'TargetPort':80,'PublishedPort':8080}]}}"

static json_t *spec_of(const char *stack, const char *name, const char *more)
{
	json_auto_t *changes = parse(more);
	json_t *spec =
		json_pack("{s:s,s:{s:s},s:{s:{s:s+}},s:{s:{s:i}}}", "Name", name, "Labels", MD_LABEL_STACK, stack,
	                  "TaskTemplate", "ContainerSpec", "Image", stack, ":1", "Mode", "Replicated", "Replicas", 0);
	json_object_update_recursive(spec, changes);
	return spec;
}

static int create(const char *headers, const char *stack, const char *name, const char *more)
{
	json_auto_t *spec = spec_of(stack, name, more);
	return post(headers, "/services/create", spec);
}

static int update(const char *headers, const char *name, const char *more, const char *query)
{
	CLEAN_FREE char *path = xasprintf("/services/%s", name);
	json_auto_t *old = get(path);
	json_auto_t *changes = parse(more);
	CLEAN_FREE char *to =
		xasprintf("%s/update?version=%lld%s", path, json_integer_value(at(old, "Version.Index")), query);

	json_object_update_recursive(json_object_get(old, "Spec"), changes);
	return post(headers, to, at(old, "Spec"));
}

static void expect_refusal(int status, const char *field, const char *what)
{
	if (status != 403 || !strstr(body(), field))
		fail_msg("%s: want 403 with %s, got %d %s", what, field, status, body());
}

static int start_stacks(void **state)
{
	if (start_swarm(state))
		return -1;

	assert_int_equal(post_text("", "/secrets/create", "{'Name':'shop_own','Data':'eA=='," IN("shop") "}"), 201);
	assert_int_equal(post_text("", "/secrets/create", "{'Name':'shop_x_db','Data':'eA=='," IN("shop_x") "}"), 201);
	assert_int_equal(post_text("", "/networks/create", "{'Name':'shop_net','Driver':'overlay'," IN("shop") "}"),
	                 201);
	assert_int_equal(post_text("", "/networks/create", "{'Name':'proxy','Driver':'overlay'}"), 201);
	assert_int_equal(create("", "shop", "shop_web", "{}"), 201);
	assert_int_equal(create("", "shop_x", "shop_x_web", VOLUME("shop_lent")), 201);
	return 0;
}

static void what_a_service_may_have(void **)
{
	static const char *const allowed[] = {
		CONTAINER("'Image':'docker.io/library/shop:2','Env':['A=b'],'User':'0','Args':['x']"),
		SECRET("shop_own"),
		NETWORK("shop_net"),
		VOLUME("shop_data"),
		VOLUME("shop_data-{{.Task.Slot}}"),
		BIND("/srv/mesh/shop/data"),
		MOUNT("'Type':'tmpfs'"),
		LABEL("mesh.balance", "least-connections"),
		LABEL("mesh.split", "web=1"),
		LABEL("mesh.srv", "sip:5060/udp"),
		CONTAINER("'Image':'localhost/shop/web:1'"),
	};
	static const char *const refused[][2] = {
		{ CONTAINER("'Image':'shop_x:1'"), "ContainerSpec.Image" },
		{ CONTAINER("'Image':'localhost/shop_x/web:1'"), "ContainerSpec.Image" },
		{ LABEL(MD_ONE_OFF_ORIGIN, "shop_web"), MD_ONE_OFF_ORIGIN },
		{ SECRET("shop_x_db"), "Secrets (shop_x_db)" },
		{ NETWORK("proxy"), "Networks (proxy)" },
		{ NETWORK("host"), "Networks (host)" },
		{ VOLUME("other"), "Mounts (other)" },
		{ VOLUME("shop_x_data"), "Mounts" },
		{ VOLUME("shop_lent"), "Mounts" },
		{ VOLUME("shop_{{.Node.Hostname}}"), "Mounts" },
		{ MOUNT("'Type':'volume','Source':'shop_v','VolumeOptions':{'DriverConfig':{'Options':{'o':'bind',"
		        "'type':'none','device':'/'}}}"),
		  "Mounts" },
		{ BIND("/etc"), "Mounts (/etc)" },
		{ BIND("/srv/mesh/shop"), "Mounts" },
		{ BIND("/srv/mesh/shop/../blog"), "Mounts" },
		{ BIND("/srv/mesh/shop/data/link"), "Mounts" },
		{ PORT, "EndpointSpec.Ports" },
		{ CONTAINER("'CapabilityAdd':['CAP_SYS_ADMIN']"), "CapabilityAdd" },
		{ CONTAINER("'Privileges':{'Seccomp':{'Mode':'unconfined'}}"), "Seccomp.Mode" },
		{ CONTAINER("'Labels':{'mesh.devices':'/dev/sda'}"), "mesh.devices" },
		{ TASK("'Placement':{'Constraints':['node.role==manager']}"), "Constraints" },
		{ TASK("'LogDriver':{'Name':'local'}"), "LogDriver.Name" },
		{ LABEL("mesh.http.host", "bank.test"), "mesh.http.host" },
		{ LABEL("traefik.enable", "true"), "traefik.enable" },
		{ LABEL("mesh.split", "shop_x_web=1"), "mesh.split" },
		{ LABEL(MD_LABEL_STACK, "shop_x"), MD_LABEL_STACK },
	};

	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		expect_refusal(create(KEY, "shop", "shop_new", refused[i][0]), refused[i][1], refused[i][0]);
		expect_refusal(update(KEY, "shop_web", refused[i][0], ""), refused[i][1], refused[i][0]);
	}
	expect_refusal(create(KEY, "shop", "db", "{}"), "Name", "a name without the stack's");
	expect_refusal(create(KEY, "shop", "shop_x_new", "{}"), "Name", "a name of another stack");

	for (size_t i = 0; i < ARRAY_SIZE(allowed); i++) {
		CLEAN_FREE char *name = xasprintf("shop_%zu", i);
		CLEAN_FREE char *path = xasprintf("/services/%s", name);
		if (create(KEY, "shop", name, allowed[i]) != 201 || http_do(&client, "DELETE", path, KEY, NULL) != 200)
			fail_msg("%s: %s", allowed[i], body());
	}
}

static void what_an_administrator_gave_stays(void **)
{
	assert_int_equal(update("", "shop_web", SECRET("shop_x_db"), ""), 200);
	assert_int_equal(update("", "shop_web", PORT, ""), 200);
	expect_refusal(update(KEY, "shop_web", "{}", "&rollback=previous"), "Ports", "a rollback");
	expect_refusal(http_do(&client, "POST", "/_mesh/services/shop_web/rollback?to=1", KEY, NULL), "Secrets",
	               "--to");
	expect_refusal(http_do(&client, "DELETE", "/services/shop_web", KEY, NULL), "only an administrator", "removal");

	assert_int_equal(update(KEY, "shop_web", CONTAINER("'Image':'shop:2'"), ""), 200);
	assert_int_equal(update(KEY, "shop_web", "{}", "&rollback=previous"), 200);
	json_auto_t *history = get("/_mesh/services/shop_web/history");
	assert_string_equal(text_at(history, "0.User"), "ci");
	assert_string_equal(text_at(history, "1.User"), "ci");
	assert_string_equal(text_at(history, "2.User"), "");
}

static void a_privilege_freezes_the_whole_service(void **)
{
	assert_int_equal(create("", "shop", "shop_agent", BIND("/var/run/docker.sock")), 201);
	expect_refusal(update(KEY, "shop_agent", CONTAINER("'Image':'shop:2'"), ""), "docker.sock", "an image");
	expect_refusal(http_do(&client, "POST", "/_mesh/services/shop_agent/capture", KEY, "{}"), "docker.sock",
	               "capture");
	assert_int_equal(update(KEY, "shop_agent", "{}", ""), 200);
}

static void the_label_of_a_relative_path_runs_no_job_again(void **)
{
	json_auto_t *spec = spec_of("shop", "shop_seed", BIND("/p/data"));
	json_object_set_new(spec, "Mode", parse("{'ReplicatedJob':{}}"));
	assert_int_equal(post("", "/services/create", spec), 201);
	json_auto_t *before = get("/services/shop_seed");

	expect_refusal(update(KEY, "shop_seed", LABEL(FOLDER_RELATIVE_LABEL "/m", "/p/data"), ""), "/p/data",
	               "the label");
	assert_int_equal(update("", "shop_seed", LABEL(FOLDER_RELATIVE_LABEL "/m", "/p/data"), ""), 200);
	json_auto_t *after = get("/services/shop_seed");
	assert_true(json_equal(at(before, "JobStatus"), at(after, "JobStatus")));
}

static void objects_are_judged_by_what_is_stored(void **)
{
	static const char *const lists[] = { "/services", "/secrets", "/networks" };

	expect_refusal(update(KEY, "shop_x_web", "{" IN("shop") "}", ""), "does not belong", "a new label");
	expect_refusal(http_do(&client, "GET", "/secrets/shop_x_db", KEY, NULL), "does not belong", "a secret");
	expect_refusal(http_do(&client, "GET", "/_mesh/stacks/shop_x/plan", KEY, NULL), "for stack shop", "a plan");
	expect_refusal(post_text(KEY, "/secrets/create", "{'Name':'db','Data':'eA=='," IN("shop") "}"), "Name", "db");
	expect_refusal(
		post_text(KEY, "/networks/create",
	                  "{'Name':'shop_n','Driver':'overlay','IPAM':{'Config':[{'Subnet':'192.0.2.0/24'}]}," IN(
				  "shop") "}"),
		"IPAMOptions.Configs", "a subnet");

	for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
		assert_int_equal(http_do(&client, "GET", lists[i], KEY, NULL), 200);
		assert_non_null(strstr(body(), "shop_"));
		assert_true(!strstr(body(), "shop_x") && !strstr(body(), "proxy"));
	}
}

static int release(const char *query, json_t *steps)
{
	json_auto_t *j = json_pack("{s:o}", "Steps", steps);
	CLEAN_FREE char *path = xasprintf("/_mesh/stacks/shop/releases%s", query);
	return post(KEY, path, j);
}

static json_t *creation(const char *name, const char *more)
{
	return json_pack("{s:s,s:s,s:s,s:o}", "Kind", "service", "Action", "create", "Name", name, "Spec",
	                 spec_of("shop", name, more));
}

static void a_release_has_the_same_limits(void **)
{
	static const char foreign[] = CONTAINER("'Image':'shop_x:1'");

	expect_refusal(release("?dry-run=1", json_pack("[o]", creation("shop_a", PORT))), "Ports", "a dry run");
	expect_refusal(release("", json_pack("[oo]", creation("shop_a", foreign), creation("shop_b", foreign))),
	               "Image", "two new services with one image");
	expect_refusal(release("", parse("[{'Kind':'secret','Action':'remove','Name':'shop_x_db'}]")), "Name",
	               "removal");
	expect_refusal(
		release("", parse("[{'Kind':'secret','Action':'keep','Name':'shop_x_db','Spec':{'Name':'shop_x_db'," IN(
				    "shop") "}}]")),
		"Name", "a new label");

	assert_int_equal(release("", json_pack("[o]", creation("shop_a", SECRET("shop_own")))), 201);
	assert_non_null(strstr(body(), "\"Author\":\"ci\""));
	assert_non_null(strstr(body(), "\"Limited\":true"));
}

static void the_builds_of_another_stack_never_become_its_own(void **)
{
	assert_int_equal(update("", "shop_web", CONTAINER("'Image':'localhost/shop_x/web:1'"), ""), 200);
	assert_int_equal(update(KEY, "shop_web", CONTAINER("'Env':['A=b']"), ""), 200);
	expect_refusal(update(KEY, "shop_web", CONTAINER("'Image':'localhost/shop_x/web:2'"), ""), "Image", "a tag");
}

#define ZEROS "000000000000000000000000000000000000000000000000000000000000000"
#define PINNED(name, digit) CONTAINER("'Image':'" name "@sha256:" ZEROS digit "'")

/* This manager has none of these images. */
static void the_id_of_another_stacks_build_is_refused(void **)
{
	assert_int_equal(update("", "shop_x_web", PINNED("localhost/shop_x/web:1", "1"), ""), 200);
	assert_int_equal(update("", "shop_x_web", PINNED("shop_x-web:latest", "2"), ""), 200);
	assert_int_equal(update("", "shop_x_web", PINNED("registry.test/x:1", "3"), ""), 200);
	expect_refusal(update(KEY, "shop_web", PINNED("shop:2", "1"), ""), "Image", "an earlier build");
	expect_refusal(update(KEY, "shop_web", PINNED("shop:2", "2"), ""), "Image", "a build without a name");
	expect_refusal(update(KEY, "shop_web", PINNED("localhost/shop/web:1", "4"), ""), "Image", "an unknown build");
	expect_refusal(update(KEY, "shop_web", PINNED("shop:2", "6"), ""), "no registry has confirmed",
	               "an id that no spec has");
	expect_refusal(update(KEY, "shop_web", PINNED("shop:2", "3"), ""), "no registry has confirmed",
	               "another's digest");

	assert_int_equal(update("", "shop_web", PINNED("localhost/shop/web:1", "4"), ""), 200);
	assert_int_equal(update("", "shop_web", PINNED("localhost/shop/web:1", "5"), ""), 200);
	assert_int_equal(update(KEY, "shop_web", "{}", "&rollback=previous"), 200);
}

#define RELEASES "/_mesh/stacks/shop/releases"

static int release_warned(const char *headers, const char *commit, char letter)
{
	char key[WARNING_KEY_LEN + 1] = { 0 };
	memset(key, letter, WARNING_KEY_LEN);
	json_auto_t *j = json_pack("{s:[],s:s,s:[s]}", "Steps", "Commit", commit, "Warned", key);
	return post(headers, RELEASES, j);
}

static void expect_warned(char letter)
{
	json_auto_t *stack = get("/_mesh/stacks/shop");
	assert_int_equal(*text_at(stack, "Warned.0"), letter);
}

static void a_key_hides_no_warning(void **)
{
	assert_int_equal(release_warned("", "1", 'a'), 201);
	assert_int_equal(release_warned(KEY, "1", 'k'), 200);
	expect_warned('a');
	assert_int_equal(release_warned(KEY, "2", 'k'), 201);
	expect_warned('a');
	assert_int_equal(http_do(&client, "GET", "/_mesh/stacks/shop", KEY, NULL), 200);
	assert_non_null(strstr(body(), "\"Warned\":[\"k"));

	assert_int_equal(post_text("", RELEASES, "{'Steps':[],'Commit':'3'}"), 201);
	expect_warned('a');
}

static void a_key_cannot_pass_for_an_administrator(void **)
{
	expect_refusal(post_text(KEY, RELEASES, "{'Steps':[],'ImagesFrom':'shop_x'}"), "ImagesFrom", "another stack");
	assert_int_equal(post_text(KEY, RELEASES, "{'Steps':[],'OwnBuilds':false,'Source':{'Limited':false}}"), 201);
	json_auto_t *made = get("/_mesh/stacks/shop/status");
	assert_true(json_is_true(at(made, "OwnBuilds")));

	CLEAN_FREE char *back = xasprintf("{'Steps':[],'RollbackOf':%lld}", json_integer_value(at(made, "Number")));
	assert_int_equal(post_text("", RELEASES, back), 201);
	json_auto_t *source = get("/_mesh/stacks/shop/source");
	assert_true(json_is_true(at(source, "Limited")));
}

#define RUN(stack, service) "/_mesh/stacks/" stack "/services/" service "/run"

static void a_key_runs_only_what_it_may_enter(void **)
{
	assert_int_equal(create("", "shop", "shop_agent", BIND("/etc")), 201);
	expect_refusal(post_text(KEY, RUN("shop", "agent"), "{}"), "Mounts (/etc)", "a privilege");
	expect_refusal(post_text(KEY, RUN("shop_x", "web"), "{}"), "for stack shop", "another stack");
	assert_int_equal(post_text(KEY, RUN("shop", "x_web"), "{}"), 404);
	assert_int_equal(post_text(KEY, RUN("shop", "web"), "{'Image':'shop_x:1'}"), 400);

	assert_int_equal(post_text("", RUN("shop", "agent"), "{}"), 201);
	CLEAN_FREE char *id = created_id("ID");
	CLEAN_FREE char *run = xasprintf("/_mesh/stacks/shop/runs/%s", id);
	expect_refusal(http_do(&client, "POST", run, KEY, NULL), "another user's", "a renewal");
	expect_refusal(http_do(&client, "DELETE", run, KEY, NULL), "another user's", "a removal");
}

static void a_run_has_frozen_fields_and_cannot_be_changed(void **)
{
	assert_int_equal(update("", "shop_web", SECRET("shop_x_db"), ""), 200);
	assert_int_equal(post_text(KEY, RUN("shop", "web"), "{'Args':['true'],'Env':['A=b']}"), 201);
	CLEAN_FREE char *id = created_id("ID");
	CLEAN_FREE char *run = xasprintf("/_mesh/stacks/shop/runs/%s", id);
	CLEAN_FREE char *path = xasprintf("/services/%s", id);
	json_auto_t *job = get(path);
	assert_non_null(strstr(body(), "shop_x_db"));

	assert_in_range(update(KEY, id, CONTAINER("'Env':['A=c']"), ""), 400, 403);
	json_t *step = json_pack("{s:s,s:s,s:s,s:O}", "Kind", "service", "Action", "update", "Name",
	                         text_at(job, "Spec.Name"), "Spec", at(job, "Spec"));
	assert_in_range(release("", json_pack("[o]", step)), 400, 403);

	assert_int_equal(http_do(&client, "POST", run, KEY, NULL), 200);
	assert_int_equal(http_do(&client, "DELETE", run, KEY, NULL), 204);
}

#define STACKS(t) cmocka_unit_test_setup_teardown(t, start_stacks, stop)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_field_has_a_class),
		cmocka_unit_test(each_label_has_a_class),
		SWARM(each_route_is_open_or_closed),
		STACKS(what_a_service_may_have),
		STACKS(what_an_administrator_gave_stays),
		STACKS(a_privilege_freezes_the_whole_service),
		STACKS(the_label_of_a_relative_path_runs_no_job_again),
		STACKS(objects_are_judged_by_what_is_stored),
		STACKS(a_release_has_the_same_limits),
		STACKS(the_builds_of_another_stack_never_become_its_own),
		STACKS(the_id_of_another_stacks_build_is_refused),
		STACKS(a_key_hides_no_warning),
		STACKS(a_key_cannot_pass_for_an_administrator),
		STACKS(a_key_runs_only_what_it_may_enter),
		STACKS(a_run_has_frozen_fields_and_cannot_be_changed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
