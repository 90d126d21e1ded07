/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/script.h"

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/config.h"
#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/options.h"

static const char door_requests_lua[] = {
#embed "requests.lua" suffix(, 0)
};
static const char door_answers_lua[] = {
#embed "answers.lua" suffix(, 0)
};
static const char door_options_lua[] = {
#embed "options.lua" suffix(, 0)
};

void door_script(struct buf *out)
{
	buf_puts(out, "-- meshd writes this file, and undoes changes to it.\n");
	buf_printf(out, "local ROUTES_FILE, RETRIES = '" DOOR_ROUTES_FILE "', %d\n", DOOR_RETRIES);
	buf_puts(out, door_requests_lua);
	buf_puts(out, door_answers_lua);
}

void door_options_script(struct buf *out)
{
	buf_printf(out,
	           "local ROUTES_FILE, AUTH_PORT, AUTH_HEADER = '" DOOR_ROUTES_FILE "', %d, '" DOOR_AUTH_HEADER "' ",
	           DOOR_AUTH_PORT);
	buf_printf(out, "local REGEX_HEAD, REGEX_STEPS = [[%s]], %d %s", DOOR_REGEX_HEAD, DOOR_REGEX_STEPS,
	           door_options_lua);
}
