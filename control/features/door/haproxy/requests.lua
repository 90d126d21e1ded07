-- SPDX-License-Identifier: GPL-2.0-or-later
-- These steps come before a request has a backend, and need a loop. script.c defines ROUTES_FILE.

local routes = Map.new(ROUTES_FILE, Map._beg)

---- waits for the map of routes

-- Pauses grow with the wait, so that many waiting requests cost little CPU time.
core.register_action('wait', { 'tcp-req', 'http-req' }, function(txn, seconds)
	local key, ms = txn:get_var('txn.wait'), 0
	while ms < 1000 * seconds and routes:lookup(key) and txn.sf:stopping() == '0' do
		local pause = 10 + ms // 32
		core.msleep(pause)
		ms = ms + pause
	end
end, 1)

core.register_action('find_caller', { 'http-req' }, function(txn, seconds)
	for _ = 1, 50 * seconds do
		local name = routes:lookup(txn:get_var('sess.task'))
		if name then txn:set_var('sess.caller', name) return end
		if txn.sf:stopping() ~= '0' then return end
		core.msleep(20)
	end
end, 1)

---- ambiguous paths

local function byte(hex) return string.char(tonumber(hex, 16)) end

-- Decodes a path as far as any server does: twice, with \ for /, and with ";" for all that ends a segment's name.
local function decode(path)
	return path:gsub('#', ';'):gsub('%%(%x%x)', byte):gsub('%%(%x%x)', byte):gsub('\\', '/'):gsub('\0', ';') .. '/'
end

-- Could a server read the path as that of a route which it does not begin with, or as leaving its route by ".."?
-- Servers disagree about which segments ".." removes, where parameters end, and whether "//" begins a host's name. So
-- after one of these, any segment may be left out. A path that takes too many lookups is refused.
local function is_ambiguous(host, sent, path)
	local climbs = path:find('/%.%.[/;]')
	local skips, reached, lookups = climbs or path:find('^//'), { '/' }, 0
	for name, parameters in path:gmatch('([^/;]*)([^/]*)/') do
		if name ~= '' and name ~= '.' then
			local further = skips and reached or {}
			for i = 1, #reached do
				local prefix = reached[i] .. name .. '/'
				local kind = routes:lookup('=path/' .. host .. prefix .. '/')
				if kind == 'route' and (climbs or sent:sub(1, #prefix) ~= prefix) then return true end
				if kind then further[#further + 1] = prefix end
				lookups = lookups + 1
			end
			if lookups > 256 then return true end
			if #further == 0 then return false end
			reached = further
		end
		skips = skips or parameters ~= ''
	end
	return false
end

-- The name differs from the host if a wildcard has matched. HAProxy finds no path in a target such as "admin/".
core.register_fetches('one_route', function(txn)
	local host, name = txn:get_var('txn.host'), txn:get_var('txn.name')
	local sent = (txn:get_var('txn.path') or '//' .. txn.sf:url()) .. '/'
	local path = decode(sent)
	if is_ambiguous(host, sent, path) then return 'no' end
	return name ~= host and is_ambiguous(name, sent, path) and 'no' or 'yes'
end)
