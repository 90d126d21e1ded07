-- SPDX-License-Identifier: GPL-2.0-or-later
-- The proxy waits here for the head of a task's answer, and answers itself if none comes. config.c says which requests wait.
-- script.c defines RETRIES.

local REFUSED_STREAM = 7
local CLOSED = 'The service has closed the connection without an answer.\n'

-- Answers in place of the task. Only a done() without an answer ends the request's side too, and a stream with a filter, such
-- as the compressor, would wait for that for ever.
local function fail(txn, status, text)
	pcall(txn.done, txn)
	txn:done({ status = status, headers = { ['content-type'] = { 'text/plain' } }, body = text })
end

---- uploads that block their connection

-- An upload that no task takes blocks its connection of HTTP/2, and so the earlier uploads for which the task's threads wait.
local POLL_MS = 500
local GONE_MS = 3000 -- An upload that has not been polled for this long has ended.
local FIRST_PATIENCE_MS = 10000 -- An upload is refused when none of its connection has moved for this long.
local LATER_PATIENCE_MS = 1000 -- This is the patience after a connection's first refusal.

local connections, begun = {}, 0 -- A thread has all streams of its connections.

local function forget_gone(records, now)
	for key, record in pairs(records) do
		if record.seen < now - GONE_MS then records[key] = nil end
	end
end

local function connection_of(txn, now)
	local key = txn:get_var('sess.uploads')
	if not connections[key] or connections[key].seen < now - GONE_MS then
		forget_gone(connections, now)
		connections[key] = { uploads = {}, patience = FIRST_PATIENCE_MS }
	end
	connections[key].seen = now
	return connections[key]
end

-- Notes how far the request's upload has come, and returns its record.
local function track_upload(txn, connection, now)
	local id, kb = txn:get_var('txn.upload'), txn.f:sc2_kbytes_in() or 0
	if not connection.uploads[id] then
		begun = begun + 1
		connection.uploads[id] = { number = begun }
	end

	local upload = connection.uploads[id]
	if kb ~= upload.kb then upload.kb, connection.moved = kb, now end
	upload.seen = now
	upload.starves = txn.req:output() == 0 and kb < txn:get_var('txn.size') // 1024
	forget_gone(connection.uploads, now)
	return upload
end

local function blocks_earlier(txn, connection, upload, now)
	if txn.req:output() == 0 or connection.moved > now - connection.patience then return false end
	for _, other in pairs(connection.uploads) do
		if other.number < upload.number and other.starves then return true end
	end
	return false
end

local function poll_upload(txn)
	local now = txn.f:date(0, 'ms')
	local connection = connection_of(txn, now)
	if blocks_earlier(txn, connection, track_upload(txn, connection, now), now) then
		connection.patience = LATER_PATIENCE_MS
		fail(txn, 503, 'The service cannot take so many large uploads at once.\n')
	end
	act.wake_time(POLL_MS)
end

---- the wait

-- After an invalid answer of HTTP/1.1 the channel has no input, never closes, and has no time limit. Only its buffer is in use.
-- insert() refuses a channel of HTTP, but first compares the offset with that buffer. Any other error ends the wait too.
local function is_invalid(channel)
	local _, why = pcall(channel.insert, channel, '', 1)
	return not tostring(why):find('out of range', 1, true)
end

local function client_left(txn) return txn.req:output() == 0 and not txn.req:may_recv() end

-- A task's own REFUSED_STREAM is true, and is passed on; HAProxy 2.6 does not show it. A time limit looks like a closed
-- connection here, so the clock tells them apart.
local function answer_for_task(txn)
	local task_refused = txn.f.bs_rst_code and txn.f:bs_rst_code() == REFUSED_STREAM
	if client_left(txn) or task_refused then return end

	if txn.f:date(0, 'ms') - txn:get_var('txn.sent_ms') > 0.95 * txn.f:cur_server_timeout() then
		fail(txn, 504, 'The service has not answered in time.\n')
	end
	fail(txn, 502, CLOSED)
end

-- HAProxy calls the action anew at each event. It closes the channel at the route's time limit, and answers an invalid answer with 502.
core.register_action('await_answer', { 'tcp-res' }, function(txn)
	if txn.res:input() > 0 then return act.CONTINUE end
	if not txn.res:may_recv() then
		if txn:get_var('txn.attempts') > RETRIES then answer_for_task(txn) end
		return act.CONTINUE
	end
	if is_invalid(txn.res) then return act.CONTINUE end

	if txn:get_var('txn.upload') then poll_upload(txn) end
	return act.YIELD
end)

---- open requests in HAProxy 2.6

-- The filter answers an open request that ends without a valid answer. HAProxy would pass on the beginning of an invalid one.
local function on_end(_, txn, channel)
	if txn:get_var('txn.answered') then return filter.CONTINUE end
	if channel:is_resp() then
		if txn.res:input() > 0 and not txn.f:res_ver() then fail(txn, 502, 'The answer of the service is not valid.\n') end
		return filter.CONTINUE
	end

	if txn.res:input() > 0 or txn.res:may_recv() then return filter.CONTINUE end
	if not txn:get_var('txn.sent_ms') then fail(txn, 503, 'No task has accepted the connection.\n') end
	fail(txn, 502, CLOSED)
end

-- HAProxy looks a callback up at each event that the class names, and builds its costly arguments only if it finds one.
-- So the filter counts the lookups for the two heads, and has a callback only while the answer's head is missing.
local callbacks = {}
function callbacks.__index(request, name)
	if name == 'http_headers' then request.heads = request.heads + 1 end
	if name == 'end_analyze' and request.heads == 1 then return on_end end
end

local class = { id = 'no_answer', flags = filter.FLT_CFG_FL_HTX, end_analyze = on_end }
function class.http_headers() end

local next_is_open = false
core.register_converters('mark_open', function() next_is_open = true end)

function class.new()
	if not next_is_open then return end
	next_is_open = false
	return setmetatable({ heads = 0 }, callbacks)
end
core.register_filter('no_answer', class, function(copy) return copy end)

---- broken answers in HAProxy 2.6

-- HAProxy ends a stream of HTTP/2 in the regular way when its answer breaks off. But it resets a stream on which it is to
-- send the status 101. So the filter adds a second head with that status to a broken answer.
local watched = {}
watched.__index = watched

-- Data waits until the buffer has sent all earlier data. So the reserve of the buffer stays free for the second head.
function watched.http_payload(_, _, message)
	if message:output() > 0 then return 0 end
end

function watched.http_end(answer) answer.ended = true end

-- The second call only gives the log the task's status back. done() throws, and the stream would never end if that left
-- the callback.
local function reset(answer, txn)
	pcall(txn.done, txn, { status = 101 })
	pcall(txn.done, txn, { status = answer.status })
end

-- The request ends first if the client has left, and also if a task of HTTP/2 has. The log then says LR, which blames nobody.
-- Otherwise it says LH. A task's side that is still open shows that the client has left, which needs no reset.
function watched.end_analyze(answer, txn, channel)
	if answer.ended or not channel:is_resp() and not client_left(txn) then return filter.CONTINUE end
	answer.ended = true
	if channel:is_resp() or not txn.res:may_recv() then reset(answer, txn) end
	return filter.CONTINUE
end

-- A client notices by itself if a declared length or the status of gRPC is missing. An answer of HTTP/1 without chunks
-- ends when its connection does.
local function needs_watch(txn)
	if txn.f:fc_http_major() ~= 2 or txn.f:internal_htx_has_eom() == 1 or txn.f:status() == 101 then return false end
	if txn.f:res_fhdr_cnt('transfer-encoding') > 0 then return true end
	local type = txn.sf:res_fhdr('content-type') .. ';'
	return txn.sf:res_ver() == '2.0' and txn.f:res_fhdr_cnt('content-length') == 0 and not type:find('^application/grpc[+;]')
end

-- All requests of HTTP/1 share this filter. It has a callback only for an answer with a false end, which config.c describes.
local of_http1 = {}

local function remove_false_end(_, txn, message)
	of_http1.http_headers = nil
	if message:is_resp() and txn:get_var('txn.false_end') then message:unset_eom() end
end

-- No other request runs between this mark and the callback.
core.register_converters('mark_false_end', function(value)
	of_http1.http_headers = remove_false_end
	return value
end)

local unwatched = {}
unwatched.__index = unwatched

function unwatched.http_headers(answer, txn, message)
	if not message:is_resp() then return end
	remove_false_end(answer, txn, message)
	if not needs_watch(txn) then return end
	answer.status = txn.f:status()
	setmetatable(answer, watched)
	filter.register_data_filter(answer, message.channel)
end

local next_is_http2 = false
core.register_converters('mark_http2', function() next_is_http2 = true end)

-- The class only tells HAProxy which callbacks a filter may have.
local broken_answer = { id = 'broken_answer', flags = filter.FLT_CFG_FL_HTX, http_headers = unwatched.http_headers,
	http_payload = watched.http_payload, http_end = watched.http_end, end_analyze = watched.end_analyze }

function broken_answer.new()
	if not next_is_http2 then return of_http1 end
	next_is_http2 = false
	return setmetatable({}, unwatched)
end
core.register_filter('broken_answer', broken_answer, function(copy) return copy end)
