/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: describes the machine that a benchmark runs on, for its table and its JSON. */
#pragma once

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <sys/utsname.h>
#include <unistd.h>

struct machine {
	char cpu[128], kernel[70];
	long cpus;
};

static inline struct machine machine_of(void)
{
	struct machine m = { .cpu = "unknown", .cpus = sysconf(_SC_NPROCESSORS_ONLN) };
	struct utsname u;
	char line[256];
	FILE *f = fopen("/proc/cpuinfo", "re");

	if (uname(&u) == 0)
		snprintf(m.kernel, sizeof(m.kernel), "%s", u.release);
	while (f && fgets(line, sizeof(line), f))
		if (sscanf(line, "model name : %127[^\n]", m.cpu) == 1)
			break;
	if (f)
		fclose(f);
	return m;
}

/* The keys are those of machine() in bench/figures.py. */
static inline void machine_json(FILE *json, const struct machine *m)
{
	time_t now = time(NULL);
	char date[32];
	double load;

	if (getloadavg(&load, 1) != 1)
		load = 0;
	strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%SZ", gmtime(&now));
	fprintf(json,
	        "\"machine\": {\"cpu\": \"%s\", \"cores\": %ld, \"kernel\": \"%s\", \"load\": %.2f, \"date\": \"%s\"}",
	        m->cpu, m->cpus, m->kernel, load, date);
}
