/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Values of service flags, durations and sizes. */
#include <assert.h>
#include <stdint.h>

#include "cli/core/api.c"
#include "cli/core/http.c"
#include "tests/support/no_daemon.h"
#include "cli/core/ports.c"
#include "cli/core/spec.c"
#include "cli/core/text.c"
#include "cli/core/units.c"

typedef int (*parse_fn)(const char *, json_t **, struct mesh_err *);

static int secret_ref(const char *text, json_t **out, struct mesh_err *err)
{
	return spec_file_ref(text, "Secret", out, err);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const parse_fn parsers[] = { spec_mount,      secret_ref,      spec_network,
		                            spec_ulimit,     spec_preference, spec_generic_resource,
		                            spec_credential, shell_split };
	struct mesh_err err = { 0 };
	char text[64];
	char *host = NULL;
	int64_t v;

	if (size < 2 || size > 2000)
		return 0;
	CLEAN_FREE char *in = xstrndup((const char *)data + 1, size - 1);
	if (!json_text_ok(in)) /* main refuses such text */
		return 0;
	json_t *out = NULL;
	if (parsers[data[0] % ARRAY_SIZE(parsers)](in, &out, &err) < 0)
		assert(!out && err.code < 0 && err.msg[0]);
	else
		assert(out);
	json_decref(out);
	JSON_CLEAN ports = json_array();
	JSON_CLEAN labels = json_object();
	json_t *p;
	size_t i;
	/* An address ends in the label, or the port is refused. */
	if (spec_publish(in, data[0] & 8, ports, NULL) == 0 && json_array_size(ports) < 100) {
		const char *ip = js(json_array_get(ports, 0), "HostIP");
		bool limited = ip[strspn(ip, "0.:[]")] != 0;
		if (ports_bind(ports, labels, NULL) == 0) {
			assert(!limited || json_object_get(labels, PORTS_LABEL) ||
			       json_object_get(labels, PORTS_LABEL_EACH));
			json_array_foreach(ports, i, p)
				assert(!jo(p, "HostIP"));
		}
	}
	if (spec_host(in, &host, NULL) == 0)
		assert(strchr(host, ' '));
	free(host);
	/* A printed duration reads back as the same value. */
	if (duration_parse(in, &v, NULL) == 0) {
		int64_t again;
		duration_format(v, text);
		int rc = duration_parse(text, &again, NULL);
		assert(rc == 0);
		assert(llabs(again - v) <= llabs(v) / 1000000000 + 1);
	}
	if (parse_bytes(in, &v, NULL) == 0)
		format_bytes((double)v, text, sizeof(text));
	(void)(parse_nano_cpus(in, &v, NULL) < 0);
	(void)(parse_time(in, &v) < 0);
	return 0;
}
