/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Messages between agent and manager. The first byte selects the kind; the rest is decoded and encoded again. */
#include <stdint.h>
#include <stdlib.h>

#include "base/core/mem.h"
#include "control/model/objects/service.h"
#include "control/model/wire/busy.h"
#include "control/model/wire/peer.h"
#include "control/model/routes/state.h"
#include "control/model/wire/reboot.h"
#include "control/model/wire/tasks.h"
#include "control/model/wire/usage.h"
#include "control/model/wire/wire.h"

/* The second time, each change meets the objects of the first. */
static void follow(const struct wire_assign *a)
{
	struct door_state door = { 0 };
	door_state_apply(&door, &a->net, &a->door);
	door_state_apply(&door, &a->net, &a->door);
	door_state_fini(&door);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const struct schema *calls[] = { &wire_call_schema,    &wire_log_line_schema, &wire_end_schema,
		                         &dp_delta_schema,     &md_service_schema,    &peer_hello_schema,
		                         &peer_request_schema, &peer_done_schema,     &peer_relay_schema,
		                         &wire_busy_schema,    &wire_holdings_schema, &wire_has_schema,
		                         &wire_usage_schema,   &wire_reboot_schema };
	if (!n)
		return 0;
	const struct schema *s = p[0] < 64     ? wire_schema(p[0])
	                         : p[0] >= 240 ? peer_schema(p[0] - 240u)
	                                       : calls[p[0] % ARRAY_SIZE(calls)];
	if (!s || !s->n)
		return 0;
	void *obj = sch_new(s), *again = sch_new(s);
	if (sch_decode(s, obj, p + 1, n - 1) == 0) {
		struct buf b = { 0 };
		sch_encode(s, obj, &b);
		if (sch_decode(s, again, b.data, b.len))
			abort(); /* we must read what we write */
		void *copy = sch_dup(s, obj);
		if (!sch_equal(s, obj, copy))
			abort();
		if (s == &wire_assign_schema)
			follow(obj);
		sch_free(s, copy);
		buf_fini(&b);
	}
	sch_free(s, obj);
	sch_free(s, again);
	return 0;
}
