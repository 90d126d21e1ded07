/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares config.json with golden files, one for each case. GOLDEN_UPDATE=1 writes new ones. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "control/agent/oci/spec.h"
#include "control/model/objects/task.h"
#include "tests/support/test.h"

#define DIR "tests/golden/oci"

static uint64_t no_limit(int)
{
	return 20000;
}

/* A fixed description of a machine, so that the files are the same everywhere. */
static const struct oci_host machine = { .caps = 0x1fffeffffff, /* all but SYS_RESOURCE */
	                                 .cap_last = 40,
	                                 .memory = true,
	                                 .swap = true,
	                                 .cpu = true,
	                                 .pids = true,
	                                 .net_sysctls = true,
	                                 .rlimit_hard = no_limit };

static int volume(void *, const struct md_mount *m, struct oci_volume *out, struct mesh_err *)
{
	if (!strcmp(m->source, "bound")) {
		strcpy(out->path, "/srv/shared");
		out->must_exist = true;
	} else {
		snprintf(out->path, sizeof(out->path), "/state/volumes/%s/_data", m->source);
	}
	return 0;
}

struct gold {
	struct md_task *task;
	struct image_config image;
	struct tmpl_vars vars;
	struct oci_in in;
};

static void begin(struct gold *g)
{
	*g = (struct gold){ .task = sch_new(&md_task_schema) };
	strcpy(g->task->meta.id, "0123456789abcdefghijklmno");
	struct md_container_spec *c = g->task->spec.container = XNEW(struct md_container_spec);
	struct md_privileges *p = c->privileges = XNEW(struct md_privileges);
	p->seccomp = XNEW(struct md_seccomp); /* the host's profile is not part of the golden text */
	p->seccomp->mode = xstrdup("unconfined");
	strs_add(&g->image.entrypoint, "/entry");
	strs_add(&g->image.cmd, "serve");
	strs_add(&g->image.env, "PATH=/bin");
	g->vars = (struct tmpl_vars){
		.service_name = "web", .task_id = "t", .task_slot = "2", .node_id = "n", .node_hostname = "h1"
	};
	g->in = (struct oci_in){ .task = g->task,
		                 .image = &g->image,
		                 .vars = &g->vars,
		                 .host = &machine,
		                 .container_id = "c0ffee0123456789c0ffee0123456789c0ffee0123456789c0ffee0123456789",
		                 .dir = "/state/tasks/T",
		                 .cgroup = "/mesh/T",
		                 .shim = "/usr/libexec/mesh/mesh-shim",
		                 .passwd = "root:x:0:0::/root:/bin/sh\nbob:x:1000:100::/home/bob:/bin/sh\n",
		                 .group = "audio:x:29:bob\n",
		                 .volume = volume };
}

static void done(struct gold *g)
{
	sch_free(&md_task_schema, g->task);
	strs_clear(&g->image.entrypoint);
	strs_clear(&g->image.cmd);
	strs_clear(&g->image.env);
	strs_clear(&g->image.volumes);
}

static char *slurp(const char *path)
{
	FILE *f = fopen(path, "re");
	char *text = xcalloc(1, 1 << 18);
	if (f) {
		(void)!fread(text, 1, (1 << 18) - 1, f);
		fclose(f);
	}
	return text;
}

static void expect(struct gold *g, const char *name)
{
	char path[256];
	struct oci_out out;
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	if (oci_spec_make(&g->in, &out, &err))
		fail_msg("%s", err.msg);
	json_t *j = json_loads(out.json, 0, NULL);
	assert_non_null(j);
	char *pretty = json_dumps(j, JSON_INDENT(1));
	json_decref(j);
	buf_printf(&b, "%s\n--- hosts\n%s--- resolv.conf\n%s", pretty, out.hosts, out.resolv);
	for (size_t i = 0; i < out.mkdirs.n; i++)
		buf_printf(&b, "mkdir %s\n", out.mkdirs.v[i]);
	for (size_t i = 0; i < out.sources.n; i++)
		buf_printf(&b, "source %s\n", out.sources.v[i]);
	for (size_t i = 0; i < out.copies.n; i++)
		buf_printf(&b, "copy %s %s\n", out.copies.v[i].target, out.copies.v[i].path);
	free(pretty);
	oci_out_fini(&out);
	snprintf(path, sizeof(path), DIR "/%s.ok", name);
	if (getenv("GOLDEN_UPDATE")) {
		FILE *f = fopen(path, "we");
		assert_non_null(f);
		fwrite(b.data, 1, b.len, f);
		fclose(f);
	}
	char *want = slurp(path);
	assert_string_equal(buf_str(&b), want);
	free(want);
	buf_fini(&b);
}

static void test_plain(void **)
{
	struct gold g;
	begin(&g);
	expect(&g, "plain");
	done(&g);
}

static void test_everything(void **)
{
	struct gold g;
	begin(&g);
	struct md_container_spec *c = g.task->spec.container;
	strs_add(&c->command, "/bin/app");
	strs_add(&c->args, "--fast");
	c->hostname = xstrdup("{{.Service.Name}}-{{.Task.Slot}}");
	strs_add(&c->env, "NODE={{.Node.Hostname}}");
	strs_add(&c->env, "PATH=/usr/bin");
	c->user = xstrdup("bob");
	c->dir = xstrdup("/srv");
	c->tty = c->read_only = true;
	c->init = (struct opt_bool){ true, true };
	c->privileges->no_new_privileges = true;
	c->oom_score_adj = 100;
	strs_add(&c->cap_add, "CAP_NET_ADMIN");
	strs_add(&c->cap_drop, "mknod");
	smap_set(&c->sysctls, "net.core.somaxconn", "1024");
	struct md_ulimit *u = LIST_ADD(&c->ulimits);
	*u = (struct md_ulimit){ xstrdup("nofile"), 1024, 1000000 };
	strs_add(&c->hosts, "10.1.1.1 db");
	c->dns = XNEW(struct md_dns_config);
	strs_add(&c->dns->search, "corp.example");
	strs_add(&c->dns->options, "timeout:2");
	struct md_mount *m = LIST_ADD(&c->mounts);
	*m = (struct md_mount){
		.type = MD_MOUNT_BIND, .source = xstrdup("/srv/www"), .target = xstrdup("/data/www"), .read_only = true
	};
	m = LIST_ADD(&c->mounts);
	*m = (struct md_mount){ .type = MD_MOUNT_VOLUME,
		                .source = xstrdup("{{.Service.Name}}-data"),
		                .target = xstrdup("/data") };
	m = LIST_ADD(&c->mounts);
	*m = (struct md_mount){ .type = MD_MOUNT_VOLUME, .source = xstrdup("bound"), .target = xstrdup("/nfs") };
	m = LIST_ADD(&c->mounts);
	*m = (struct md_mount){ .type = MD_MOUNT_TMPFS, .target = xstrdup("/tmp") };
	m->tmpfs = XNEW(struct md_tmpfs_options);
	*m->tmpfs = (struct md_tmpfs_options){ 1 << 20, 01777 };
	strs_add(&g.image.volumes, "/var/lib/app");
	struct md_secret_ref *s = LIST_ADD(&c->secrets);
	s->secret_name = xstrdup("pw");
	struct md_config_ref *k = LIST_ADD(&c->configs);
	k->config_name = xstrdup("conf");
	k->file = XNEW(struct md_file_target);
	k->file->name = xstrdup("/etc/app.conf");
	struct md_resource_requirements *r = g.task->spec.resources = XNEW(struct md_resource_requirements);
	r->limits = XNEW(struct md_limit);
	*r->limits = (struct md_limit){ 500000000, 64 << 20, 100 };
	r->reservations = XNEW(struct md_resources);
	r->reservations->memory_bytes = 32 << 20;
	struct md_attachment *a = LIST_ADD(&g.task->attachments);
	strs_add(&a->addresses, "10.0.2.7/24");
	expect(&g, "everything");
	done(&g);
}

static void test_many_variables(void **)
{
	constexpr size_t n = 1000;
	struct gold g;
	begin(&g);
	struct str_list *given = &g.task->spec.container->env;
	for (size_t i = 0; i < n; i++)
		strs_addf(given, "V%zu=old", i);
	strs_add(given, "PATH");
	strs_add(given, "HOSTNAME");
	strs_add(given, "V0=new");
	strs_add(given, "HOME=");

	struct oci_out out;
	assert_int_equal(oci_spec_make(&g.in, &out, NULL), 0);
	json_t *spec = json_loads(out.json, 0, NULL);
	const json_t *env = json_object_get(json_object_get(spec, "process"), "env");
	assert_int_equal(json_array_size(env), n + 1);
	assert_string_equal(json_string_value(json_array_get(env, 0)), "V0=new");
	assert_string_equal(json_string_value(json_array_get(env, n)), "HOME=/root");
	json_decref(spec);
	oci_out_fini(&out);
	done(&g);
}

/* /etc/hosts after its first six lines, and all of resolv.conf. */
static void test_hosts_and_resolv_conf(void **)
{
	static const char machine_conf[] = "# by hand\nnameserver 192.0.2.1\nsearch old\nsearch corp.example lan\r\n"
					   "options edns0 trust-ad\n";
	static const struct {
		const char *hostname, *extra, *search, *options, *conf;
		bool publishes;
		const char *hosts, *resolv;
	} table[] = {
		{ "db", NULL, NULL, NULL, NULL, false, "10.0.2.7\tdb\n10.0.3.7\tdb\n",
		  "nameserver 127.0.0.11\noptions ndots:0\n" },
		/* The ingress network's address comes last, because peers cannot reach it. */
		{ "db.corp.example", "host-gateway up", NULL, NULL, machine_conf, true,
		  "172.31.0.11\tup\n10.0.2.7\tdb.corp.example db\n",
		  "search corp.example lan\nnameserver 127.0.0.11\noptions edns0 trust-ad ndots:0\n" },
		{ "db", "192.0.2.9 a", ".", "ndots:2", machine_conf, false,
		  "192.0.2.9\ta\n10.0.2.7\tdb\n10.0.3.7\tdb\n", "nameserver 127.0.0.11\noptions ndots:2\n" },
		{ "db", NULL, "own.example", NULL, machine_conf, false, "10.0.2.7\tdb\n10.0.3.7\tdb\n",
		  "search own.example\nnameserver 127.0.0.11\noptions edns0 trust-ad ndots:0\n" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct gold g;
		struct oci_out out;
		struct mesh_err err = { 0 };
		begin(&g);
		struct md_container_spec *c = g.task->spec.container;
		c->hostname = xstrdup(table[i].hostname);
		c->dns = XNEW(struct md_dns_config);
		if (table[i].extra)
			strs_add(&c->hosts, table[i].extra);
		if (table[i].search)
			strs_add(&c->dns->search, table[i].search);
		if (table[i].options)
			strs_add(&c->dns->options, table[i].options);
		if (table[i].publishes)
			*LIST_ADD(&g.task->endpoint.ports) = (struct md_port){ .target = 80, .published = 8080 };
		strs_add(&LIST_ADD(&g.task->attachments)->addresses, "10.0.2.7/24");
		strs_add(&LIST_ADD(&g.task->attachments)->addresses, "10.0.3.7/24");
		g.in.resolv_conf = table[i].conf;
		g.in.node_addr = "172.31.0.11";
		assert_int_equal(oci_spec_make(&g.in, &out, &err), 0);
		const char *last = strstr(out.hosts, "ip6-allrouters\n");
		assert_non_null(last);
		assert_string_equal(last + strlen("ip6-allrouters\n"), table[i].hosts);
		assert_string_equal(out.resolv, table[i].resolv);
		oci_out_fini(&out);
		done(&g);
	}
}

/* The host name, and what /etc/hosts and the kernel say of it, with a domain and on the host's network. */
static void test_domain_and_host_network(void **)
{
	static const struct {
		const char *domain, *network, *extra, *machine, *hosts, *name;
	} table[] = {
		{ "corp.example", "n1", NULL, "127.0.0.1 me\n", "10.0.2.7\tc0ffee012345.corp.example c0ffee012345\n",
		  "c0ffee012345" },
		{ NULL, "host", NULL, "127.0.0.1 me\n", "127.0.0.1 me\n", "h1" },
		{ NULL, "host", "192.0.2.9 a", "127.0.0.1 me\n", "192.0.2.9\ta\n127.0.0.1 me\n", "h1" },
		{ NULL, "host", "192.0.2.9 a", NULL, "192.0.2.9\ta\n", "h1" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct gold g;
		struct oci_out out;
		struct mesh_err err = { 0 };
		begin(&g);
		struct md_attachment_spec *at = g.task->spec.attachment = XNEW(struct md_attachment_spec);
		at->privileges = XNEW(struct md_privilege_spec);
		str_set(&at->privileges->domainname, table[i].domain);
		LIST_ADD(&g.task->spec.networks)->target = xstrdup(table[i].network);
		if (table[i].extra)
			strs_add(&g.task->spec.container->hosts, table[i].extra);
		if (strcmp(table[i].network, "host"))
			strs_add(&LIST_ADD(&g.task->attachments)->addresses, "10.0.2.7/24");
		g.in.hosts = table[i].machine;
		assert_int_equal(oci_spec_make(&g.in, &out, &err), 0);
		const char *usual = strstr(out.hosts, "ip6-allrouters\n");
		assert_string_equal(usual ? usual + strlen("ip6-allrouters\n") : out.hosts, table[i].hosts);
		assert_string_equal(out.hostname, table[i].name);
		assert_int_equal(!!strstr(out.json, "\"kernel.domainname\":\"corp.example\""), table[i].domain != NULL);
		oci_out_fini(&out);
		done(&g);
	}
}

/* The engine's socket is replaced by the node's own API, whatever form its path has. Other files are not. */
static void test_engine_socket(void **)
{
	static const struct {
		const char *source, *own, *mounted;
	} table[] = {
		{ "/var/run/docker.sock", "/run/mesh/mesh.sock", "/run/mesh/mesh.sock" },
		{ "//var/run//docker.sock", "/run/mesh/mesh.sock", "/run/mesh/mesh.sock" },
		{ "/run/docker.sock", "/run/mesh/mesh.sock", "/run/mesh/mesh.sock" },
		{ "/run/docker.sock", NULL, "/run/docker.sock" },
		{ "/run/docker.sock.d", "/run/mesh/mesh.sock", "/run/docker.sock.d" },
		{ "/srv/run/docker.sock", "/run/mesh/mesh.sock", "/srv/run/docker.sock" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct gold g;
		struct oci_out out;
		struct mesh_err err = { 0 };
		begin(&g);
		struct md_mount *m = LIST_ADD(&g.task->spec.container->mounts);
		*m = (struct md_mount){ .type = MD_MOUNT_BIND,
			                .source = xstrdup(table[i].source),
			                .target = xstrdup("/var/run/docker.sock") };
		g.in.engine_socket = table[i].own;
		assert_int_equal(oci_spec_make(&g.in, &out, &err), 0);
		assert_int_equal(out.sources.n, 1);
		assert_string_equal(out.sources.v[0], table[i].mounted);
		CLEAN_FREE char *said = xasprintf("\"source\":\"%s\"", table[i].mounted);
		assert_non_null(strstr(out.json, said));
		oci_out_fini(&out);
		done(&g);
	}
}

/* entrypoint: [""] removes the image's; the command is then the whole command line. */
static void test_entrypoint_reset(void **)
{
	struct gold g;
	struct oci_out out;
	struct mesh_err err = { 0 };
	begin(&g);
	strs_add(&g.task->spec.container->command, "");
	strs_add(&g.task->spec.container->args, "sleep");
	strs_add(&g.task->spec.container->args, "9");
	assert_int_equal(oci_spec_make(&g.in, &out, &err), 0);
	assert_non_null(strstr(out.json, "\"args\":[\"sleep\",\"9\"]"));
	oci_out_fini(&out);
	done(&g);
}

/* Read-only mounts include all mounts below them if the kernel supports it and the user has not chosen otherwise. */
static void test_read_only_files(void **)
{
	char *json = xstrdup("{\"mounts\":[{\"source\":\"/etc/passwd\",\"options\":[\"rbind\",\"rro\"]},"
	                     "{\"source\":\"/etc\",\"options\":[\"rbind\",\"rro\"]}]}");
	oci_read_only_files(&json);
	assert_string_equal(json, "{\"mounts\":[{\"source\":\"/etc/passwd\",\"options\":[\"rbind\",\"ro\"]},"
	                          "{\"source\":\"/etc\",\"options\":[\"rbind\",\"rro\"]}]}");
	free(json);
}

static void test_read_only_mounts(void **)
{
	static const struct {
		bool can;
		struct md_bind_options b;
		const char *options;
	} table[] = {
		{ true, { 0 }, "[\"rbind\",\"rprivate\",\"rro\"]" },
		{ false, { 0 }, "[\"rbind\",\"rprivate\",\"ro\"]" },
		{ true, { .read_only_non_recursive = true }, "[\"rbind\",\"rprivate\",\"ro\"]" },
		{ true, { .non_recursive = true }, "[\"bind\",\"private\",\"ro\"]" },
		{ false, { .read_only_force_recursive = true }, "[\"rbind\",\"rprivate\",\"rro\"]" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct gold g;
		struct oci_out out;
		struct mesh_err err = { 0 };
		struct oci_host host = machine;
		begin(&g);
		host.rro = table[i].can;
		g.in.host = &host;
		struct md_mount *m = LIST_ADD(&g.task->spec.container->mounts);
		*m = (struct md_mount){
			.type = MD_MOUNT_BIND, .source = xstrdup("/x"), .target = xstrdup("/y"), .read_only = true
		};
		m->bind = XNEW(struct md_bind_options);
		*m->bind = table[i].b;
		assert_int_equal(oci_spec_make(&g.in, &out, &err), 0);
		assert_non_null(strstr(out.json, table[i].options));
		oci_out_fini(&out);
		done(&g);
	}
}

static void test_apparmor(void **)
{
	static const struct {
		bool has, privileged;
		const char *mode, *profile;
	} table[] = {
		{ false, false, NULL, "" },
		{ true, false, NULL, APPARMOR_PROFILE },
		{ true, false, "default", APPARMOR_PROFILE },
		{ true, false, "disabled", "unconfined" },
		{ true, true, NULL, "unconfined" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct md_apparmor mode = { (char *)(uintptr_t)table[i].mode };
		struct md_privileges p = { .apparmor = table[i].mode ? &mode : NULL };
		struct md_privilege_spec more = { .privileged = table[i].privileged };
		struct md_attachment_spec at = { .privileges = &more };
		struct md_container_spec c = { .privileges = &p };
		struct md_task t = { .spec = { .container = &c, .attachment = &at } };
		struct oci_host host = { .apparmor = table[i].has };
		assert_string_equal(oci_apparmor(&host, &t), table[i].profile);
	}
}

static void test_host_network(void **)
{
	struct gold g;
	begin(&g);
	g.in.host_network = true;
	expect(&g, "host_network");
	done(&g);
}

static void refuse(struct gold *g, const char *words)
{
	struct oci_out out;
	struct mesh_err err = { 0 };
	assert_true(oci_spec_make(&g->in, &out, &err) < 0);
	assert_string_equal(err.msg, words);
	done(g);
}

static void test_refusals(void **)
{
	struct gold g;
	begin(&g);
	strs_clear(&g.image.entrypoint);
	strs_clear(&g.image.cmd);
	refuse(&g, "no command specified");
	begin(&g);
	strs_add(&g.task->spec.container->cap_add, "SYS_RESOURCE");
	refuse(&g, "capability CAP_SYS_RESOURCE is not available on this node");
	begin(&g);
	strs_add(&g.task->spec.container->cap_add, "FLY");
	refuse(&g, "unknown capability: \"FLY\"");
	begin(&g);
	g.task->spec.container->user = xstrdup("eve");
	refuse(&g, "unable to find user eve: no matching entries in passwd file");
	begin(&g);
	g.task->spec.container->dir = xstrdup("rel");
	refuse(&g, "the working directory 'rel' is invalid, it needs to be an absolute path");
	begin(&g);
	g.task->spec.log_driver = XNEW(struct md_driver);
	g.task->spec.log_driver->name = xstrdup("gelf");
	refuse(&g, "gelf-address is a required parameter: add --log-opt gelf-address=udp://HOST:12201");
	begin(&g);
	strs_add(&g.task->spec.container->env, "A={{.Bad}}");
	refuse(&g, "template: :1: executing \"\" at <.Bad>: there is no field \"Bad\"");
	begin(&g);
	strs_add(&g.task->spec.container->env, "A=\xff\xfe");
	refuse(&g, "a value of the spec or the image is not UTF-8");
	begin(&g);
	struct md_mount *m = LIST_ADD(&g.task->spec.container->mounts);
	*m = (struct md_mount){ .type = MD_MOUNT_BIND, .source = xstrdup("rel"), .target = xstrdup("/x") };
	refuse(&g, "invalid mount config for type \"bind\": invalid mount path: 'rel' mount path must be absolute");
	begin(&g);
	m = LIST_ADD(&g.task->spec.container->mounts);
	*m = (struct md_mount){ .type = MD_MOUNT_NPIPE, .source = xstrdup("/x"), .target = xstrdup("/x") };
	refuse(&g, "mounts of type \"npipe\" are not supported on this node");
}

static void test_seccomp(void **)
{
	static const char profile[] =
		"{\"defaultAction\":\"SCMP_ACT_ERRNO\",\"syscalls\":["
		"{\"names\":[\"read\"],\"action\":\"SCMP_ACT_ALLOW\"},"
		"{\"names\":[\"mount\"],\"action\":\"SCMP_ACT_ALLOW\",\"includes\":{\"caps\":[\"CAP_SYS_ADMIN\"]}},"
		"{\"names\":[\"clone\"],\"action\":\"SCMP_ACT_ALLOW\",\"excludes\":{\"caps\":[\"CAP_SYS_ADMIN\"]}},"
		"{\"names\":[\"odd\"],\"action\":\"SCMP_ACT_ALLOW\",\"includes\":{\"arches\":[\"vax\"]}}]}";
	for (int admin = 0; admin < 2; admin++) {
		json_t *in = json_loads(profile, 0, NULL);
		json_t *out = oci_seccomp_convert(in, admin ? 1ull << oci_cap_parse("SYS_ADMIN") : 0, NULL);
		json_t *calls = json_object_get(out, "syscalls");
		assert_int_equal(json_array_size(calls), 2);
		json_t *names = json_object_get(json_array_get(calls, 1), "names");
		assert_string_equal(json_string_value(json_array_get(names, 0)), admin ? "mount" : "clone");
		assert_true(json_array_size(json_object_get(out, "architectures")) >= 1);
		json_decref(in);
		json_decref(out);
	}
}

static const char *annotation_of(const char *path, json_t **config)
{
	json_error_t e;
	*config = json_load_file(path, 0, &e);
	assert_non_null(*config);
	return json_string_value(json_object_get(json_object_get(*config, "annotations"), "run.oci.seccomp_bpf_data"));
}

/* The filter that the runtime compiled for one task is added to the configuration of the next. */
static void test_compiled_seccomp(void **)
{
	char filter[] = "/tmp/mesh-filter-XXXXXX", config[] = "/tmp/mesh-config-XXXXXX";
	const uint64_t caps = 1ull << oci_cap_parse("CHOWN");
	json_t *profile = oci_seccomp_default(caps), *c;
	if (!profile)
		skip(); /* the host has no profile */
	json_decref(profile);
	int fd = mkstemp(filter);
	assert_int_equal(write(fd, "12345678", 8), 8);
	close(fd);
	fd = mkstemp(config);
	assert_int_equal(write(fd, "{\"a\":{}}", 8), 8);
	close(fd);
	assert_false(oci_seccomp_put(caps, config));
	assert_null(annotation_of(config, &c));
	json_decref(c);
	oci_seccomp_learn(caps, filter);
	assert_true(oci_seccomp_put(caps, config));
	assert_string_equal(annotation_of(config, &c), "MTIzNDU2Nzg=");
	assert_non_null(json_object_get(c, "a"));
	json_decref(c);
	assert_false(oci_seccomp_put(caps << 1, config));
	unlink(filter);
	unlink(config);
}

/* An earlier release has stored these texts. */
static void test_no_line_is_added(void **)
{
	struct gold g;
	struct oci_out out;
	struct oci_joined joined = { 0 };
	begin(&g);
	struct md_container_spec *c = g.task->spec.container;
	str_set(&c->hostname, "{{.Node.Hostname}}");
	g.vars.node_hostname = "web\n10.6.6.6 bank";
	g.task->spec.attachment = XNEW(struct md_attachment_spec);
	g.task->spec.attachment->privileges = XNEW(struct md_privilege_spec);
	str_set(&g.task->spec.attachment->privileges->domainname, "lan\n10.6.6.6 bank");
	strs_add(&LIST_ADD(&g.task->attachments)->addresses, "10.0.0.2/24");
	strs_add(&c->hosts, "10.0.0.3 db\n10.6.6.6 bank");
	strs_add(&joined.hosts, "10.0.0.4\tlink\r10.6.6.6 bank");
	c->dns = XNEW(struct md_dns_config);
	strs_add(&c->dns->search, "lan\nnameserver 10.6.6.6");
	strs_add(&c->dns->options, "ndots:2\nnameserver 10.6.6.6");
	g.in.joined = &joined;
	assert_int_equal(oci_spec_make(&g.in, &out, NULL), 0);
	assert_string_equal(out.hostname, "web");
	assert_non_null(strstr(out.hosts, "\n10.0.0.3\tdb\n10.0.0.4\tlink\n10.0.0.2\tweb.lan web\n"));
	assert_string_equal(out.resolv, "search lan\nnameserver 127.0.0.11\noptions ndots:2\n");
	assert_null(strstr(out.hosts, "bank"));
	assert_null(strstr(out.json, "bank"));
	oci_out_fini(&out);
	oci_joined_fini(&joined);
	done(&g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_plain),
		cmocka_unit_test(test_everything),
		cmocka_unit_test(test_many_variables),
		cmocka_unit_test(test_hosts_and_resolv_conf),
		cmocka_unit_test(test_domain_and_host_network),
		cmocka_unit_test(test_no_line_is_added),
		cmocka_unit_test(test_apparmor),
		cmocka_unit_test(test_host_network),
		cmocka_unit_test(test_engine_socket),
		cmocka_unit_test(test_entrypoint_reset),
		cmocka_unit_test(test_read_only_mounts),
		cmocka_unit_test(test_read_only_files),
		cmocka_unit_test(test_refusals),
		cmocka_unit_test(test_seccomp),
		cmocka_unit_test(test_compiled_seccomp),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
