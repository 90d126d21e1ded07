/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The options of log drivers, and what a log says about its container. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/model/log/driver.h"
#include "control/model/log/source.h"

/* "name;key=value;key=value" */
static struct md_driver *driver(const char *text)
{
	static struct md_driver d;
	CLEAN_FREE char *copy = xstrdup(text);
	char *rest = copy;
	sch_clear(&md_driver_schema, &d);
	d.name = xstrdup(strsep(&rest, ";"));
	for (char *value; (value = strsep(&rest, ";"));) {
		const char *key = strsep(&value, "=");
		smap_set(&d.options, key, value);
	}
	return &d;
}

static void addresses(void **)
{
	static const struct {
		const char *driver, *host;
		enum md_log_transport transport;
		unsigned port;
	} rows[] = {
		{ "journald", "/run/systemd/journal/socket", MD_LOG_UNIXGRAM, 0 },
		{ "syslog", "/dev/log", MD_LOG_UNIX_ANY, 514 },
		{ "syslog;syslog-address=udp://logs.example", "logs.example", MD_LOG_UDP, 514 },
		{ "syslog;syslog-address=tcp+tls://[fd00::1]:6514", "fd00::1", MD_LOG_TLS, 6514 },
		{ "syslog;syslog-address=unixgram:///run/x", "/run/x", MD_LOG_UNIXGRAM, 514 },
		{ "gelf;gelf-address=tcp://10.0.0.1:12201/", "10.0.0.1", MD_LOG_TCP, 12201 },
		{ "gelf;gelf-address=udp://:12201", "127.0.0.1", MD_LOG_UDP, 12201 },
		{ "fluentd", "127.0.0.1", MD_LOG_TCP, 24224 },
		{ "fluentd;fluentd-address=localhost:24225", "localhost", MD_LOG_TCP, 24225 },
		{ "fluentd;fluentd-address=tls://f", "f", MD_LOG_TLS, 24224 },
		{ "fluentd;fluentd-address=unix:///run/f.sock", "/run/f.sock", MD_LOG_UNIX, 24224 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_log_receiver r;
		assert_int_equal(md_log_receiver_parse(driver(rows[i].driver), &r, NULL), 0);
		assert_string_equal(r.host, rows[i].host);
		assert_int_equal(r.transport, rows[i].transport);
		assert_int_equal(r.port, rows[i].port);
	}
}

static void values(void **)
{
	struct md_log_receiver r;
	int files;
	assert_int_equal(
		md_log_receiver_parse(driver("syslog;syslog-facility=local3;syslog-tls-skip-verify=false"), &r, NULL),
		0);
	assert_true(r.facility == 19 && !r.skip_verify);
	assert_int_equal(md_log_receiver_parse(driver("syslog;syslog-facility=ftp"), &r, NULL), 0);
	assert_int_equal(r.facility, 11);
	assert_int_equal(
		md_log_receiver_parse(driver("fluentd;fluentd-retry-wait=300ms;fluentd-request-ack=1"), &r, NULL), 0);
	assert_true(r.retry_ns == 300 * NS_PER_MS && r.ack && !r.sub_second);
	assert_true(md_log_limits(NULL, &files) == 10 << 20 && files == 5);
	assert_true(md_log_limits(driver("local;max-size=1.5G;max-file=2"), &files) == 3 << 29 && files == 2);
	assert_int_equal(md_log_limits(driver("json-file;max-size=-1"), &files), 0);
	assert_true(md_log_limits(driver("gelf;cache-max-size=2k;cache-max-file=3"), &files) == 2048 && files == 3);
	assert_true(md_log_option_ignored(driver("json-file;compress=true"), "compress"));
	assert_false(md_log_option_ignored(driver("syslog;cache-disabled=false"), "cache-disabled"));
}

static void faults(void **)
{
	static const char *const rows[][2] = {
		{ "", NULL },
		{ "none;tag={{", NULL },
		{ "json-file;odd=1;mode=non-blocking;max-buffer-size=4m", NULL },
		{ "fluentd;fluentd-async=true;fluentd-buffer-limit=8MB;fluentd-max-retries=3", NULL },
		{ "awslogs", "no log driver named 'awslogs' is registered: use json-file" },
		{ "json-file;max-size=big", "max-size: \"big\" is no size" },
		{ "json-file;tag={{.Nmae}}", "no field \"Nmae\"" },
		{ "json-file;env-regex=(", "env-regex: \"(\" is no regular expression" },
		{ "json-file;labels-regex=((a{999}){999}){999}", "too large" },
		{ "journald;mode=quick", "neither blocking nor" },
		{ "journald;tag={{", "log option tag" },
		{ "syslog;max-size=1m", "unknown log opt 'max-size' for syslog log driver: cache-max-size" },
		{ "syslog;syslog-address=logs:514", "no address such as udp://" },
		{ "syslog;syslog-address=udp://logs:65536", "no address" },
		{ "syslog;syslog-address=udp://fd00::1", "no address" },
		{ "syslog;syslog-address=unix://log", "no address" },
		{ "syslog;syslog-facility=24", "no facility" },
		{ "syslog;syslog-format=json", "none of rfc3164" },
		{ "syslog;syslog-tls-key=/k", "give both or none" },
		{ "gelf", "gelf-address is a required parameter" },
		{ "gelf;gelf-address=udp://g", "no address" },
		{ "gelf;gelf-address=tcp://g:1;gelf-compression-type=gzip", "only supported on UDP" },
		{ "gelf;gelf-address=udp://g:1;gelf-compression-level=10", "no level" },
		{ "gelf;gelf-address=udp://g:1;gelf-tcp-max-reconnect=1", "only valid for TCP" },
		{ "fluentd;fluentd-address=udp://f", "no address" },
		{ "fluentd;fluentd-address=-://f", "no address" },
		{ "fluentd;fluentd-retry-wait=5", "no duration" },
		{ "fluentd;fluentd-async=yes", "neither true nor false" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct str_list found = { 0 };
		md_log_faults(driver(rows[i][0]), &found);
		if (rows[i][1] ? found.n != 1 || !strstr(found.v[0], rows[i][1]) : found.n != 0)
			fail_msg("%s: %s", rows[i][0], found.n ? found.v[0] : "accepted");
		strs_clear(&found);
	}
	/* Earlier releases stored and ran it. */
	assert_int_equal(md_log_usable(driver("json-file;tag={{"), NULL), 0);
}

static void tags(void **)
{
	static const char *const rows[][2] = {
		{ "syslog", "0123456789ab" },
		{ "syslog;tag={{.DaemonName}}/{{.ImageName}}/{{.Name}}/{{.ImageID}}",
		  "docker/web:1/web.1.t/fedcba987654" },
		{ "syslog;tag={{with split .ImageName \":\"}}{{join . \"_\"}}{{end}}", "web_1" },
		{ "syslog;tag={{index .ContainerLabels \"com.x.team\"}}", "shop" },
		{ "syslog;env=LEVEL;tag={{ (.ExtraAttributes nil).LEVEL }}", "a=b" },
		{ "syslog;env-regex=^(?:NO|V\\d+)$;labels-regex=(?i)^COM\\.[\\w\\-.]+$;tag={{json .ExtraAttributes}}",
		  "{\"V12\":\"\",\"com.x.team\":\"shop\"}" },
	};
	struct str_map labels = { 0 };
	struct str_list env = { 0 };
	const struct md_log_source s = { .id = "0123456789abcdef",
		                         .name = "web.1.t",
		                         .image = "web:1",
		                         .image_id = "sha256:fedcba9876543210",
		                         .labels = &labels,
		                         .env = &env };
	smap_set(&labels, "com.x.team", "shop");
	smap_set(&labels, "commerce", "no");
	strs_add(&env, "LEVEL=a=b");
	strs_add(&env, "V12=");
	strs_add(&env, "Vd=no");
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct mesh_err err = { 0 };
		CLEAN_FREE char *tag = NULL;
		if (md_log_source_check(driver(rows[i][0]), &err) || md_log_tag(driver(rows[i][0]), &s, &tag, &err))
			fail_msg("%s: %s", rows[i][0], err.msg);
		assert_string_equal(tag, rows[i][1]);
	}
	smap_clear(&labels);
	strs_clear(&env);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(addresses), cmocka_unit_test(values),
		                            cmocka_unit_test(faults), cmocka_unit_test(tags) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
