/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/readiness.h"

#include <ctype.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/text/utf8.h"

static char *output_dup(const char *output)
{
	size_t n = utf8_span(output, strnlen(output, READINESS_OUTPUT_MAX));

	while (n && isspace((unsigned char)output[n - 1]))
		n--;
	return n ? xstrndup(output, n) : NULL;
}

bool readiness_take(struct md_task_status *status, struct readiness_pace *pace, const struct agent_probe *result)
{
	CLEAN_FREE char *output = output_dup(result->output);
	struct md_readiness *r = status->readiness;
	bool ready = result->code == 0;

	if (r && r->ready == ready) {
		bool same = r->exit_code == result->code && streq(r->output, output);
		if (same || llabs(result->end - pace->changed_at) < pace->pause)
			return false;
		pace->pause = MIN(MAX(2 * pace->pause, READINESS_PAUSE_MIN_NS), READINESS_PAUSE_MAX_NS);
	} else {
		if (!r)
			r = status->readiness = XNEW(struct md_readiness);
		r->ready = ready;
		r->since = result->end;
		pace->pause = READINESS_PAUSE_MIN_NS;
	}

	pace->changed_at = result->end;
	r->exit_code = result->code;
	str_set(&r->output, output);
	return true;
}
