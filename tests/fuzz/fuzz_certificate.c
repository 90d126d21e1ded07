/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What users and ACME servers give as certificates, and what uacme says: only PEM and one printable line come out. */
#include "base/core/mem.h"
#include "control/features/door/certs/failure.h"
#include "control/features/door/helpers/acme/trace.c"
#include "control/features/door/x509/bundle.h"
#include "control/net/x509.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void printable(const char *s)
{
	if (!*s)
		abort();
	for (; *s; s++)
		if (*s < ' ' || *s > '~')
			abort();
}

static void read_bundle(const uint8_t *data, size_t size)
{
	struct bundle first, second = { 0 };
	if (!bundle_read(data, size, &first, NULL) &&
	    (bundle_read(first.pem.p, first.pem.n, &second, NULL) || !bytes_equal(&first.pem, &second.pem)))
		abort();
	bundle_fini(&first);
	bundle_fini(&second);
}

static void read_der(const uint8_t *data, size_t size)
{
	struct x509_info info;
	struct str_list names = { 0 };
	if (!x509_parse_foreign(data, size, &info, NULL))
		x509_dns_names(&info, &names);
	for (size_t i = 0; i < names.n; i++)
		printable(names.v[i]);
	strs_clear(&names);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEAN_FREE char *text = xstrndup(size ? (const char *)data : "", size);
	CLEAN_FREE char *roots = NULL;
	struct failure f;
	struct trace trace;
	struct trace_filter filter = { 0 };
	read_bundle(data, size);
	read_der(data, size);
	if (!bundle_read_roots(text, &roots, NULL) && strstr(roots, "PRIVATE KEY-"))
		abort();
	failure_read(text, &f);
	printable(f.text);
	if (trace_read(text, "http-01", &trace)) {
		printable(trace.challenge);
		printable(trace.nonce);
	}
	for (const char *line = text; line; line = strchr(line + !!*line, '\n'))
		if (trace_filter_line(&filter, line + (*line == '\n'), 1800000000) && filter.wait_s < 0)
			abort();
	return 0;
}
