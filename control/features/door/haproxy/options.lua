-- SPDX-License-Identifier: GPL-2.0-or-later
-- The options of routes for which HAProxy's rules do not suffice. Each thread runs a copy of its own, and so waits for no other.
-- script.c defines the names in capitals that this text lacks. Texts of labels come as "x" and hex digits.

local routes = Map.new(ROUTES_FILE, Map._beg)

local function byte(digits) return string.char(tonumber(digits, 16)) end
local function unescape(s) return (s:gsub('%%(%x%x)', byte)) end
local function escape(s) return (s:gsub('[^%w._~-]', function(c) return ('%%%02X'):format(c:byte()) end)) end

-- Remembers what make returns for a key, and forgets all when the keys are too many.
local function cached(make)
	local known, count = {}, 0
	return function(key)
		local value = known[key]
		if value then return value end
		value = make(key)
		if count >= 5000 then known, count = {}, 0 end
		known[key], count = value, count + 1
		return value
	end
end

local text = cached(function(word) return (word:sub(2):gsub('..', byte)) end)

local function set_of(list)
	local set = {}
	for word in list:gmatch('[^, ]+') do set[word] = true end
	return set
end
local words = cached(function(word) return set_of(text(word)) end)

-- Ends the action, and the request, with the proxy's own answer.
local function answer(status, message, name, value)
	local headers = { ['content-type'] = { 'text/plain' } }
	if name then headers[name] = { value } end
	error({ status = status, headers = headers, body = message .. '\n' })
end

-- HAProxy 2.6 cancels a request of HTTP/2 that is answered before its end, and clients then drop the answer.
local function await_short_body(txn)
	local length = txn.f:fc_http_major() == 2 and tonumber(txn.sf:req_fhdr('content-length')) or 0
	for _ = 1, length <= 16384 and 25 or 0 do
		if txn.f:req_body_len() >= length then return end
		core.msleep(10)
	end
end

-- HAProxy goes on with the next rule when an action fails. That rule refuses the request unless txn.passed is set.
local function action(name, arguments, run)
	core.register_action(name, { 'http-req' }, function(txn, ...)
		local ok, thrown = pcall(run, txn, ...)
		if ok then txn:set_var('txn.passed', 1) return end -- HAProxy 2.6 would take a result for the request's filter.
		if type(thrown) ~= 'table' then error(thrown) end
		await_short_body(txn)
		txn:done(thrown)
	end, arguments)
end

local function scheme_of(txn) return txn.sf:req_fhdr('x-forwarded-proto') end
local function url_of(txn) return scheme_of(txn) .. '://' .. txn.sf:req_fhdr('host') .. txn.sf:pathq() end

---- costly work

local OWNER_SHARE, CLIENT_SHARE = 0.1, 0.03 -- of the time that passes
local FREE_S = 0.002 -- of work in one action, about as much as a handshake of TLS

-- An account gains its share, and saves at most so many seconds.
local function accounts(share, most)
	local of = cached(function() return { seconds = most, at = 0, last_took = 0, queued_until = 0 } end)
	return function(key, now)
		local a = of(key)
		a.seconds, a.at = math.min(most, a.seconds + share * math.max(0, now - a.at)), now
		return a
	end
end
local owner_account, client_account = accounts(OWNER_SHARE, 0.4), accounts(CLIENT_SHARE, 0.15)

-- Returns those of the service and of the client. While a route is chosen, the rules stand for the service.
local function accounts_of(txn)
	local now, key = txn.f:date(0, 'ms') / 1000, txn:get_var('txn.match'):match('|.-|(%w+)')
	return owner_account(key, now), client_account(key .. txn.sc:ipmask(txn.f:src(), 32, 64), now)
end

-- Returns the CPU time of work, and then what pcall does.
local function timed(work, ...)
	local began = os.clock()
	local ok, a, b = pcall(work, ...)
	return os.clock() - began, ok, a, b
end

-- Runs work if both the service and the client have CPU time left.
local function metered(txn, work, ...)
	local owner, client = accounts_of(txn)
	if owner.seconds <= 0 or client.seconds <= 0 then answer(429, 'Too Many Requests', 'retry-after', '5') end
	local took, ok, a, b = timed(work, ...)
	owner.seconds, client.seconds = owner.seconds - took, client.seconds - took
	if not ok then error(a) end
	return a, b
end

-- Runs the work that ordinary requests need, too. Only what follows the action's free time is metered.
local function allowed(txn, work, ...)
	if (txn.took or 0) >= FREE_S then return metered(txn, work, ...) end
	local took, ok, a, b = timed(work, ...)
	txn.took = (txn.took or 0) + took
	if not ok then error(a) end
	return a, b
end

-- Is this request the oldest one of the client that is known to wait? One that has not asked for 2 s is gone.
local function is_next(client, since)
	if client.oldest and client.oldest < since and client.at < client.oldest_seen + 2 then return false end
	client.oldest, client.oldest_seen = since, client.at
	return true
end

-- Runs work when there is CPU time for it, unless is_done says meanwhile that it is needless; that counts as true.
-- Each client has one place in the service's queue, so a flood from some addresses delays the others by one turn each.
local function in_turn(txn, is_done, work, ...)
	local pause, owner, client = 10, accounts_of(txn)
	local since = client.at
	while not is_next(client, since) or client.seconds <= 0 or client.at < client.queued_until do
		core.msleep(pause)
		if is_done() then
			client.oldest = client.oldest ~= since and client.oldest or nil
			return true
		end
		pause, owner, client = math.min(pause + pause // 2, 1000), accounts_of(txn)
	end

	client.oldest = nil
	local reserved, wait = owner.last_took, -owner.seconds / OWNER_SHARE
	owner.seconds, client.seconds = owner.seconds - reserved, client.seconds - reserved
	if wait > 0 then
		client.queued_until = client.at + wait
		core.msleep(math.ceil(1000 * wait))
	end

	local took, ok, result = timed(work, ...)
	owner.seconds, client.seconds, owner.last_took = owner.seconds + reserved - took, client.seconds + reserved - took, took
	if not ok then error(result) end
	return result
end

---- regular expressions (base/spec/routes/regex.h)

local TEXT_MAX = 8192 -- of a URL that is taken apart or made
local FREE_BYTES = 4096 -- of subjects in one action that a quick match may read

local function compiler(steps)
	return cached(function(pattern)
		return select(2, assert(Regex.new(REGEX_HEAD:format(steps) .. pattern .. '|)', true)))
	end)
end
-- Admission has seen that the second one decides on ordinary subjects.
local quick, ordinary, thorough = compiler(256), compiler(REGEX_STEPS), compiler(5 * REGEX_STEPS)

local function match_by(run, txn, regex, subject) return run(txn, regex.match, regex, subject) end

-- Returns { all up to the match's end, what precedes the match, the match, group 1, ... }, or nil.
local function find(txn, pattern, subject)
	local decided, found
	txn.scanned = (txn.scanned or 0) + #subject + 16
	if txn.scanned <= FREE_BYTES then decided, found = quick(pattern):match(subject) end
	if not decided then decided, found = match_by(allowed, txn, ordinary(pattern), subject) end
	if not decided then decided, found = match_by(metered, txn, thorough(pattern), subject) end
	if not decided then answer(400, 'The request is too long for the rules of this name.') end
	return found[2] and found
end

-- HAProxy's list of captures ends at the first group that took no part. A later one needs a pattern in which it alone captures.
local function capture(txn, pattern, subject, number)
	local n = 0
	local found = find(txn, pattern:gsub('%((%??)', function(mark)
		if mark == '?' then return nil end
		n = n + 1
		return n ~= number and '(?:'
	end), subject)
	return found and found[2] or ''
end

-- Replaces each match. Returns nil if there is none.
local function replace(txn, pattern, template, subject)
	local found, done = find(txn, pattern, subject), ''
	if not found then return nil end
	repeat
		done = done .. found[2] .. template:gsub('%${(%d*)}', function(digits)
			local group = tonumber(digits)
			return group and (found[group + 3] or capture(txn, pattern, subject, group + 2)) or '$'
		end)
		if #done > TEXT_MAX then answer(414, 'URI Too Long') end
		subject = subject:sub(#found[1] + 1)
		if subject == '' or found[3] == '' then break end
		pattern = pattern:gsub('\\A', '(?!)') -- the rest is not the beginning
		found = find(txn, pattern, subject)
	until not found
	return done .. subject
end

action('redirect', 3, function(txn, kind, pattern, template)
	local url = url_of(txn)
	local to = replace(txn, text(pattern), text(template), url)
	if not to or to == url then return end
	if text(template):sub(1, 2) ~= '//' then to = to:gsub('^[/\\]+', '/') end -- a browser reads //x as another host
	local get = txn.sf:method() == 'GET'
	answer(kind == 'permanent' and (get and 301 or 308) or (get and 302 or 307), 'Moved', 'location', to)
end)

action('rewrite', 2, function(txn, pattern, template)
	local path = txn.sf:path()
	local to = replace(txn, text(pattern), text(template), path)
	if not to then return end
	txn.http:req_add_header('X-Replaced-Path', path)
	assert(txn.http:req_set_path(to:sub(1, 1) == '/' and to or '/' .. to))
end)

---- the choice among the routes of a name (choices.h)

local function ambiguous() answer(400, "A path must not contain '..', or spell the path of a route in another way.") end

-- Lua is slow at taking a long text apart.
local function parsed(txn, parse, subject)
	if #subject > TEXT_MAX then answer(414, 'URI Too Long') end
	return #subject > 512 and allowed(txn, parse, subject) or parse(subject)
end

-- Decodes a path as far as any server does.
local function decode(path) return (unescape(unescape(path:gsub('#', ';'))):gsub('\\', '/'):gsub('\0', ';')) end

-- The ways in which servers read a path.
local function readings(path)
	if path:sub(1, 1) ~= '/' then ambiguous() end
	if not path:find('[%%;#\\]') and not path:find('/[/.]') then return { path } end
	local decoded = decode(path)
	local segments, last = {}, ''
	for name in decoded:gmatch('/([^/;]*)') do
		if name == '..' then ambiguous() end
		last = name == '.' and '' or name
		if last ~= '' then segments[#segments + 1] = '/' .. name end
	end
	if last == '' then segments[#segments + 1] = '/' end
	local all = { unescape(path), unescape(path:gsub('%%(2[fF])', '%%25%1')), table.concat(segments), decoded:match('^[^;]*') }
	if decoded:find('^//') then all[#all + 1] = table.concat(segments, '', 2) end -- the first may be read as a host
	return all
end

local holds = {}

function holds.host(txn, pattern) return find(txn, pattern, txn:get_var('txn.host')) end
function holds.method(txn, list) return set_of(list)[txn.sf:method()] end
holds['not'] = function(txn, pattern) return not holds.path(txn, pattern) end

function holds.path(txn, pattern)
	txn.readings = txn.readings or parsed(txn, readings, txn.asked or txn.sf:path())
	local matches = 0
	for _, path in ipairs(txn.readings) do
		if find(txn, pattern, path) then matches = matches + 1 end
	end
	if matches > 0 and matches < #txn.readings then ambiguous() end
	return matches > 0
end

function holds.header(txn, pattern, name)
	for i = 1, txn.f:req_fhdr_cnt(name) do
		if find(txn, pattern, txn.sf:req_fhdr(name, i)) then return true end
	end
end

local function parameters_of(query)
	local all = {}
	for key, value in query:gsub('+', ' '):gmatch('([^&=]+)=?([^&]*)') do
		local name = unescape(key)
		all[name] = all[name] or {}
		table.insert(all[name], unescape(value))
	end
	return all
end

function holds.query(txn, pattern, name)
	txn.parameters = txn.parameters or parsed(txn, parameters_of, txn.sf:query())
	for _, value in ipairs(txn.parameters[name] or {}) do
		if find(txn, pattern, value) then return true end
	end
end

local choices = cached(function(mark)
	local list = {}
	for n = 0, math.maxinteger do
		local line = assert(routes:lookup(('=choice/%s/%d/'):format(mark, n)))
		if line == 'end' then return list end
		local kind, first, rest = line:match('^(.-)|(.-)|(.*)')
		if kind == 'route' then
			local flags, target = rest:match('^(.-|)(.*)')
			list[#list + 1] = { prefix = text(first), flags = flags, target = '|' .. target, names = {} }
		elseif kind == 'name' then
			list[#list].names[rest] = true
		else
			table.insert(list[#list], { holds = holds[kind], name = text(first), value = text(rest) })
		end
	end
end)

local function takes(txn, route, path, any_case)
	if path:sub(1, #route.prefix) ~= route.prefix then return false end
	for _, rule in ipairs(route) do
		local value = any_case and rule.holds == holds.path and '(?i:' .. rule.value .. ')' or rule.value
		if not rule.holds(txn, value, rule.name) then return false end
	end
	return true
end

local function choose(txn, match, path)
	local name, mark = (match or ''):match('^choose|(.-)|(.-)|')
	if not name then return match end
	for _, route in ipairs(choices(mark)) do
		if takes(txn, route, path) then return route.flags .. name .. route.target end
	end
	if name:sub(1, 1) ~= '*' then return choose(txn, routes:lookup(name:gsub('^[^.]*', '*') .. path), path) end
end

-- After a failure txn.match still names no backend.
action('choose', 0, function(txn)
	local match = choose(txn, txn:get_var('txn.match'), txn.sf:path() .. '/')
	if match then txn:set_var('txn.match', match) else txn:unset_var('txn.match') end
end)

---- detours to a protected path (detours.h)

-- Some servers compare in Unicode, where these letters are another case of i, k and s.
local FOLDED = { ['\u{130}'] = 'i', ['\u{131}'] = 'i', ['\u{212A}'] = 'k', ['\u{17F}'] = 's' }
local function folded(path) return (decode(path):lower():gsub('[\xC2-\xEF][\x80-\xBF]+', FOLDED)) end
local function climbs(path) return path:find('/%.%.[/;]') end

-- Could a server read a folded path as one below the prefix? After "..", parameters or a first "//", any segment may be left out.
local function may_reach(path, prefix)
	local skips, rest = climbs(path) or path:find('^//'), prefix:sub(2)
	for name, parameters in path:gmatch('([^/;]*)([^/]*)/') do
		if rest:sub(1, #name + 1) == name .. '/' then
			rest = rest:sub(#name + 2)
		elseif name ~= '' and name ~= '.' and not skips then
			break
		end
		skips = skips or parameters ~= ''
	end
	return rest == ''
end

-- Would the protected route get the request, if the client had asked that route for the task's path?
local function is_detour(txn, list, protected, name, path, reading)
	local at_task = protected.target:sub(2):lower()
	if not may_reach(reading, at_task) then return false end
	if (path .. '/'):sub(1, #at_task):lower() ~= at_task then return true end

	local asked = protected.prefix:sub(1, -2) .. path:sub(#at_task)
	txn.asked, txn.readings = asked == '' and '/' or asked, nil
	for _, route in ipairs(list) do
		local protects = route.flags == 'protected|'
		local counts = route.names[name] and (protects or not climbs(reading))
		if counts and takes(txn, route, asked .. '/', protects) then return protects end
		if route == protected then return false end
	end
end

-- txn.name differs from the host if a wildcard has matched.
action('detour', 1, function(txn, mark)
	local list, path = choices(mark), txn.sf:path()
	local host, matched = txn:get_var('txn.host'), txn:get_var('txn.name')
	if path:sub(1, 1) ~= '/' and txn.sf:url() ~= '*' then ambiguous() end
	local reading = allowed(txn, folded, path .. '/')
	for _, route in ipairs(list) do
		local name = route.names[host] and host or matched
		if route.flags == 'protected|' and route.names[name] and is_detour(txn, list, route, name, path, reading) then
			answer(400, 'This path leads to one that another route protects.')
		end
	end
end)

---- basic authentication

-- HAProxy does not say when a header finds no room.
local function add_header(txn, name, value)
	local before = txn.f:req_fhdr_cnt(name)
	txn.http:req_add_header(name, value)
	if txn.f:req_fhdr_cnt(name) == before then answer(431, 'Request Header Fields Too Large') end
end

local CRYPT64 = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'

-- The default of htpasswd, which crypt(3) lacks: MD5 crypt with another prefix.
local function apr1(txn, password, salt)
	local function md5(s) return txn.c:digest(s, 'md5') end
	local n = #password
	local input = password .. '$apr1$' .. salt .. md5(password .. salt .. password):rep(n // 16 + 1):sub(1, n)
	while n > 0 do
		input, n = input .. (n & 1 == 1 and '\0' or password:sub(1, 1)), n >> 1
	end
	local sum = md5(input)
	for i = 0, 999 do
		local middle = (i % 3 > 0 and salt or '') .. (i % 7 > 0 and password or '')
		sum = md5(i & 1 == 1 and password .. middle .. sum or sum .. middle .. password)
	end
	local hash = '$apr1$' .. salt .. '$'
	for _, places in ipairs({ { 1, 7, 13 }, { 2, 8, 14 }, { 3, 9, 15 }, { 4, 10, 16 }, { 5, 11, 6 }, { 12 } }) do
		local bits = 0
		for _, place in ipairs(places) do bits = bits << 8 | sum:byte(place) end
		for _ = 0, #places do
			hash, bits = hash .. CRYPT64:sub(bits % 64 + 1, bits % 64 + 1), bits >> 6
		end
	end
	return hash
end

-- Lua compares strings of this length by their address, so the time that it takes tells nothing.
local function verify(txn, entry, password)
	local hash, userlist = entry:match('(.*)|(.*)')
	hash = text(hash)
	if hash:find('^{SHA}') then return hash == '{SHA}' .. txn.c:base64(txn.c:sha1(password)) end
	if hash:find('^%$apr1') then return hash == apr1(txn, password, hash:match('^%$apr1%$(.*)%$')) end
	local sent = txn.sf:req_fhdr('authorization')
	txn.http:req_set_header('authorization', 'Basic ' .. txn.c:base64('u:' .. password))
	local right = txn.sf:http_auth(userlist) == '1'
	txn.http:req_set_header('authorization', sent)
	return right
end

local verified = {} -- a user's entry -> a digest of the password that was right

local function user_of(txn, users)
	local encoded = txn.sf:req_fhdr('authorization'):match('^[Bb][Aa][Ss][Ii][Cc] +([%w+/=]+)$')
	if not encoded or #encoded > 700 or txn.f:req_fhdr_cnt('authorization') > 1 then return nil end
	local user, password = (txn.c:b64dec(encoded) or ''):match('^([^:]+):([^\0]*)$')
	if not user or #password > 255 then return nil end
	-- An unknown user takes as long as a known one.
	local known, entry = routes:lookup('=user/' .. users .. '/x' .. txn.c:hex(user) .. '/'):match('(.-)|(.*)')
	local digest = assert(txn.c:sha2(entry .. password))
	local function is_verified() return known == 'known' and verified[entry] == digest end
	if not (is_verified() or in_turn(txn, is_verified, verify, txn, entry, password)) or known ~= 'known' then return nil end
	verified[entry] = digest
	return user
end

action('basic', 3, function(txn, users, realm, header)
	local user = user_of(txn, users)
	if not user then answer(401, '401 Unauthorized', 'www-authenticate', 'Basic realm="' .. text(realm) .. '"') end
	if text(header) == '' then return end
	txn.http:req_del_header(text(header))
	add_header(txn, text(header), user)
end)

---- forward authentication

local REPLY_MAX = 20000 -- a socket of Lua stalls after one buffer, and the proxy's own answer must fit into one
local TOO_LARGE = 'The page of the authentication service has over 20 kB, or is cut short. That service should redirect to it instead.\n'
local OF_CONNECTION = set_of('connection keep-alive proxy-connection te trailer transfer-encoding upgrade content-length')
-- Some services believe X-Original-* more than X-Forwarded-*.
local NOT_ASKED = set_of('host expect x-forwarded-host x-forwarded-method x-forwarded-uri x-original-url x-original-uri x-original-method ' .. AUTH_HEADER)

local function question(txn, backend, host, target)
	local lines = {
		'GET ' .. target .. ' HTTP/1.1', 'host: ' .. host, 'connection: close', AUTH_HEADER .. ': ' .. backend,
		'x-forwarded-method: ' .. txn.sf:method(), 'x-forwarded-uri: ' .. txn.sf:pathq(),
		'x-forwarded-host: ' .. txn:get_var('txn.host') .. txn.sf:req_fhdr('host'):match('^[^:]*(.*)'),
	}
	for line, name in txn.sf:req_hdrs():gmatch('(([^:\r\n]+):[^\r\n]*)') do
		local plain = name:gsub('%W', '-')
		if not OF_CONNECTION[plain] and not NOT_ASKED[plain] then lines[#lines + 1] = line end
	end
	return table.concat(lines, '\r\n') .. '\r\n\r\n'
end

-- The answer has passed through the frontend "auth", so it is valid HTTP with names in lower case.
local function read_head(socket)
	local status, headers, bytes = tonumber((socket:receive('*l') or ''):match('^HTTP/1%.%d (%d%d%d)') or ''), {}, 0
	while status do
		local line = socket:receive('*l')
		if line == '' then return status < 200 and read_head(socket) or { status = status, headers = headers, bytes = bytes } end
		local name, value = (line or ''):match('^(.-): ?(.*)')
		if not name then return nil end
		headers[name] = headers[name] or {}
		table.insert(headers[name], value)
		bytes = bytes + #line + 2
	end
end

-- Returns nil if the body is too large, or not whole.
local function read_body(socket, headers, most)
	local rest, body, at = socket:receive(most) or '', {}, 1
	if #rest >= most or #rest < tonumber((headers['content-length'] or { 0 })[1]) then return nil end
	while headers['transfer-encoding'] do
		local digits, begin = rest:match('^(%x+)\r\n()', at)
		if not digits or digits == '0' then return digits and table.concat(body) end
		at = begin + tonumber(digits, 16) + 2
		body[#body + 1] = rest:sub(begin, at - 3)
	end
	return rest
end

local function ask(request)
	local socket = core.tcp()
	socket:settimeout(100) -- longer than the waits for a task that starts and answers
	local reply = socket:connect('127.0.0.1', AUTH_PORT) and socket:send(request) and read_head(socket)
	if reply then reply.body = read_body(socket, reply.headers, math.max(REPLY_MAX - reply.bytes, 256)) end
	socket:close()
	return reply
end

local function is_among(name, patterns)
	for pattern in pairs(patterns) do
		local prefix = pattern:lower():match('(.*)%*')
		if name == pattern:lower() or prefix and name:sub(1, #prefix) == prefix then return true end
	end
end

local function accept(txn, reply, headers, cookies)
	if is_among('authorization', headers) then txn.http:req_del_header('authorization') end
	if is_among('cookie', headers) then txn.http:req_del_header('cookie') end
	for name, values in pairs(reply.headers) do
		if is_among(name, headers) then
			txn.http:req_del_header(name)
			for _, value in ipairs(values) do add_header(txn, name, value) end
		end
	end
	local kept = {}
	for _, cookie in ipairs(reply.headers['set-cookie'] or {}) do
		if cookies[cookie:match('^[^=]*')] then kept[#kept + 1] = cookie end
	end
	if kept[1] then txn:set_var('txn.cookies', table.concat(kept, '\n')) end
end

action('forward', 6, function(txn, backend, host, target, headers, cookies, signin)
	local request = question(txn, backend, text(host), text(target))
	local reply = ask(request) or ask(request) -- a process that stops resets the connections that it has not accepted
	if not reply or reply.status < 200 then answer(503, 'The authentication service does not answer.') end
	for name in pairs(OF_CONNECTION) do reply.headers[name] = nil end
	if reply.status < 300 then return accept(txn, reply, words(headers), words(cookies)) end
	if not reply.body then reply.body, reply.headers['content-type'], reply.headers['content-encoding'] = TOO_LARGE, { 'text/plain' }, nil end
	signin = text(signin)
	if reply.status == 401 and signin ~= '' then
		-- oauth2-proxy returns to a whole URL only if its name is on a list.
		local back = signin:sub(1, 1) == '/' and txn.sf:pathq() or url_of(txn)
		reply.status = 302
		reply.headers.location = { signin .. (signin:find('?', 1, true) and '&' or '?') .. 'rd=' .. escape(back) }
	end
	error(reply)
end)

core.register_action('cookies', { 'http-res' }, function(txn)
	local wanted = txn.f:res_fhdr_cnt('set-cookie')
	for cookie in txn:get_var('txn.cookies'):gmatch('[^\n]+') do
		txn.http:res_add_header('set-cookie', cookie)
		wanted = wanted + 1
	end
	if txn.f:res_fhdr_cnt('set-cookie') == wanted then return end
	txn:done({ status = 502, headers = { ['content-type'] = { 'text/plain' } }, body = 'The cookies of the authentication service do not fit.\n' })
end)

---- compression

-- An answer without a length is a page if it has come whole, or if it begins with a full buffer of its server.
-- The action must not sleep: HAProxy 2.6 can lose the timer of an action of this kind.
core.register_action('stream', { 'tcp-res' }, function(txn)
	if txn.f:internal_htx_has_eom() == 1 then return end
	local begin = txn.sf:res_body()
	if #begin >= 3000 and begin:sub(-1) ~= '\n' then return end
	txn.http:res_add_header('content-encoding', 'stream')
	txn:set_var('txn.stream', 1)
end)
