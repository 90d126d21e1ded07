/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/script.h"

#include "control/features/door/haproxy/layout.h"

/* Pauses grow with the wait, so that many waiting requests cost little CPU time. */
static const char wait_action[] = "core.register_action('wait', { 'tcp-req', 'http-req' }, function(txn, seconds)\n"
				  "\tlocal key, ms = txn:get_var('txn.wait'), 0\n"
				  "\twhile ms < 1000 * seconds and routes:lookup(key) and txn.sf:stopping() == '0' do\n"
				  "\t\tlocal pause = 10 + ms // 32\n"
				  "\t\tcore.msleep(pause)\n"
				  "\t\tms = ms + pause\n"
				  "\tend\n"
				  "end, 1)\n";

static const char find_caller[] = "core.register_action('find_caller', { 'http-req' }, function(txn, seconds)\n"
				  "\tfor _ = 1, 50 * seconds do\n"
				  "\t\tlocal name = routes:lookup(txn:get_var('sess.task'))\n"
				  "\t\tif name then txn:set_var('sess.caller', name) return end\n"
				  "\t\tif txn.sf:stopping() ~= '0' then return end\n"
				  "\t\tcore.msleep(20)\n"
				  "\tend\n"
				  "end, 1)\n";

/* Decodes a path as far as any server does: twice, with \ for /, and with ";" for all that ends a segment's name. */
static const char decode[] = "local function byte(hex) return string.char(tonumber(hex, 16)) end\n"
			     "local function decode(path)\n"
			     "\treturn path:gsub('#', ';'):gsub('%%(%x%x)', byte):gsub('%%(%x%x)', byte):gsub('\\\\', "
			     "'/'):gsub('\\0', ';') .. '/'\n"
			     "end\n";

/*
 * Could a server read the path as that of a route which it does not begin with, or as leaving its route by ".."?
 * Servers disagree about which segments ".." removes, where parameters end, and whether "//" begins a host's name. So
 * after one of these, any segment may be left out. A path that takes too many lookups is refused.
 */
static const char is_ambiguous[] =
	"local function is_ambiguous(host, sent, path)\n"
	"\tlocal climbs = path:find('/%.%.[/;]')\n"
	"\tlocal skips, reached, lookups = climbs or path:find('^//'), { '/' }, 0\n"
	"\tfor name, parameters in path:gmatch('([^/;]*)([^/]*)/') do\n"
	"\t\tif name ~= '' and name ~= '.' then\n"
	"\t\t\tlocal further = skips and reached or {}\n"
	"\t\t\tfor i = 1, #reached do\n"
	"\t\t\t\tlocal prefix = reached[i] .. name .. '/'\n"
	"\t\t\t\tlocal kind = routes:lookup('=path/' .. host .. prefix .. '/')\n"
	"\t\t\t\tif kind == 'route' and (climbs or sent:sub(1, #prefix) ~= prefix) then return true end\n"
	"\t\t\t\tif kind then further[#further + 1] = prefix end\n"
	"\t\t\t\tlookups = lookups + 1\n"
	"\t\t\tend\n"
	"\t\t\tif lookups > 256 then return true end\n"
	"\t\t\tif #further == 0 then return false end\n"
	"\t\t\treached = further\n"
	"\t\tend\n"
	"\t\tskips = skips or parameters ~= ''\n"
	"\tend\n"
	"\treturn false\n"
	"end\n";

/* The name differs from the host if a wildcard has matched. HAProxy finds no path in a target such as "admin/". */
static const char one_route[] = "core.register_fetches('one_route', function(txn)\n"
				"\tlocal host, name = txn:get_var('txn.host'), txn:get_var('txn.name')\n"
				"\tlocal sent = (txn:get_var('txn.path') or '//' .. txn.sf:url()) .. '/'\n"
				"\tlocal path = decode(sent)\n"
				"\tif is_ambiguous(host, sent, path) then return 'no' end\n"
				"\treturn name ~= host and is_ambiguous(name, sent, path) and 'no' or 'yes'\n"
				"end)\n";

/*
 * Answers in place of the task. Only a done() without an answer ends the request's side too, and a stream with a filter, such
 * as the compressor, would wait for that for ever.
 */
static const char fail[] =
	"local function fail(txn, status, text)\n"
	"\tpcall(txn.done, txn)\n"
	"\ttxn:done({ status = status, headers = { ['content-type'] = { 'text/plain' } }, body = text })\n"
	"end\n";

/*
 * An upload that no task takes blocks its connection of HTTP/2, and so the earlier uploads for which the task's threads
 * wait. It is refused when none of them has moved for 10 s, and further ones of that connection after 1 s.
 * A thread has all streams of its connections. HAProxy calls the action anew at each event, and twice a second.
 */
static const char watch_upload[] =
	"local connections, begun = {}, 0\n"
	"local function is_stuck(txn)\n"
	"\tlocal key, id, now = txn:get_var('sess.uploads'), txn:get_var('txn.upload'), txn.f:date(0, 'ms')\n"
	"\tlocal c, kb = connections[key], txn.f:sc2_kbytes_in() or 0\n"
	"\tif not c or c.seen < now - 3000 then\n"
	"\t\tfor k, old in pairs(connections) do if old.seen < now - 3000 then connections[k] = nil end end\n"
	"\t\tc = { uploads = {}, patience = 10000 }\n"
	"\tend\n"
	"\tif not c.uploads[id] then begun = begun + 1 end\n"
	"\tlocal own = c.uploads[id] or { number = begun }\n"
	"\tif kb ~= own.kb then own.kb, c.moved = kb, now end\n"
	"\tconnections[key], c.uploads[id], c.seen, own.seen = c, own, now, now\n"
	"\town.starves = txn.req:output() == 0 and kb < txn:get_var('txn.size') // 1024\n"
	"\tlocal stuck = false\n"
	"\tfor k, other in pairs(c.uploads) do\n"
	"\t\tif other.seen < now - 3000 then c.uploads[k] = nil\n"
	"\t\telseif other.number < own.number and other.starves then stuck = true end\n"
	"\tend\n"
	"\tif not stuck or txn.req:output() == 0 or c.moved > now - c.patience then return false end\n"
	"\tc.patience = 1000\n"
	"\treturn true\n"
	"end\n"
	"core.register_action('watch_upload', { 'tcp-res' }, function(txn)\n"
	"\tif txn.res:input() > 0 or not txn.res:may_recv() then return act.CONTINUE end\n"
	"\tif is_stuck(txn) then fail(txn, 503, 'The service cannot take so many large uploads at once.\\n') end\n"
	"\tact.wake_time(500)\n"
	"\treturn act.YIELD\n"
	"end)\n";

/*
 * A task's own REFUSED_STREAM (7) is true, and is passed on; HAProxy 2.6 does not show it. A time limit looks like a closed
 * connection here, so the clock tells them apart. An invalid answer of HTTP/1.1 shows only as an event that brings nothing.
 */
static const char no_answer[] =
	"core.register_action('no_answer', { 'tcp-res' }, function(txn)\n"
	"\tif txn.res:input() > 0 then return act.CONTINUE end\n"
	"\tif txn.res:may_recv() then\n"
	"\t\tlocal waited = txn:get_var('txn.waited') or txn:get_var('txn.whole')\n"
	"\t\tif waited and txn.f:bc_http_major() == 1 then return act.CONTINUE end\n"
	"\t\ttxn:set_var('txn.waited', 1)\n"
	"\t\treturn act.YIELD\n"
	"\tend\n"
	"\tlocal client_left = txn.req:output() == 0 and not txn.req:may_recv()\n"
	"\tlocal task_refused = txn.f.bs_rst_code and txn.f:bs_rst_code() == 7\n"
	"\tif client_left or task_refused then return act.CONTINUE end\n"
	"\tif txn.f:date(0, 'ms') - txn:get_var('txn.sent_ms') > 0.95 * txn.f:cur_server_timeout() then\n"
	"\t\tfail(txn, 504, 'The service has not answered in time.\\n')\n"
	"\tend\n"
	"\tfail(txn, 502, 'The service has closed the connection without an answer.\\n')\n"
	"end)\n";

/*
 * The filter answers an open request that ends without any answer. HAProxy looks a callback up at each event that the class names,
 * and builds its costly arguments only if it finds one. So the filter counts the lookups for the two heads, and has a
 * callback only while the answer's head is missing.
 */
static const char no_answer_filter[] =
	"local function on_end(_, txn, channel)\n"
	"\tlocal answered = txn:get_var('txn.answered') or txn.res:input() > 0\n"
	"\tif channel:is_resp() or answered or txn.res:may_recv() then return filter.CONTINUE end\n"
	"\tif not txn:get_var('txn.sent_ms') then fail(txn, 503, 'No task has accepted the connection.\\n') end\n"
	"\tfail(txn, 502, 'The service has closed the connection without an answer.\\n')\n"
	"end\n"
	"local callbacks = {}\n"
	"function callbacks.__index(request, name)\n"
	"\tif name == 'http_headers' then request.heads = request.heads + 1 end\n"
	"\tif name == 'end_analyze' and request.heads == 1 then return on_end end\n"
	"end\n"
	"local class = { id = 'no_answer', flags = filter.FLT_CFG_FL_HTX, end_analyze = on_end }\n"
	"function class.http_headers() end\n"
	"local next_is_open = false\n"
	"core.register_converters('mark_open', function() next_is_open = true end)\n"
	"function class.new()\n"
	"\tif not next_is_open then return end\n"
	"\tnext_is_open = false\n"
	"\treturn setmetatable({ heads = 0 }, callbacks)\n"
	"end\n"
	"core.register_filter('no_answer', class, function(copy) return copy end)\n";

void door_script(struct buf *out)
{
	buf_puts(out, "-- meshd writes this file, and undoes changes to it.\n"
	              "local routes = Map.new('" DOOR_ROUTES_FILE "', Map._beg)\n");

	buf_puts(out, wait_action);
	buf_puts(out, find_caller);
	buf_puts(out, decode);
	buf_puts(out, is_ambiguous);
	buf_puts(out, one_route);
	buf_puts(out, fail);
	buf_puts(out, watch_upload);
	buf_puts(out, no_answer);
	buf_puts(out, no_answer_filter);
}
