// SPDX-License-Identifier: GPL-2.0-or-later
// This is twin_caller.py with grpc-js:  node twin_caller.js PING_MS ADDRESS:PORT [HOST ROOT.pem]
"use strict";
const fs = require("fs");
const readline = require("readline");
const grpc = require("@grpc/grpc-js");

const [pingMs, address, host, root] = process.argv.slice(2);
const options = { "grpc.enable_http_proxy": 0 };
if (Number(pingMs))
	Object.assign(options, { "grpc.keepalive_time_ms": Number(pingMs), "grpc.keepalive_timeout_ms": Number(pingMs) });
if (host)
	Object.assign(options, { "grpc.default_authority": host, "grpc.ssl_target_name_override": host });
const credentials = host ? grpc.credentials.createSsl(fs.readFileSync(root)) : grpc.credentials.createInsecure();
const client = new grpc.Client(`ipv4:${address}`, credentials, options);
const calls = new Map();

function begin(name, settings) {
	if (/^(quick|hold)/.test(name))
		return client.makeUnaryRequest("/etcdserverpb.KV/Put", Buffer.from, String, name, settings, () => {});
	if (!name.startsWith("chat"))
		return client.makeServerStreamRequest("/etcdserverpb.KV/Stream", Buffer.from, String, name, settings);

	const chat = client.makeBidiStreamRequest("/etcdserverpb.Watch/Watch", Buffer.from, String, settings);
	chat.write(name);
	return chat;
}

function call(name, deadlineMs) {
	const c = begin(name, deadlineMs ? { deadline: Date.now() + deadlineMs } : {});
	c.once("data", () => {
		console.log("message", name);
		if (name.startsWith("flood"))
			c.pause();
	});
	c.on("error", () => {}); // The status follows.
	c.on("status", status => console.log("end", name, grpc.status[status.code]));
	calls.set(name, c);
}

readline.createInterface({ input: process.stdin }).on("line", line => {
	const [verb, name, deadlineMs] = line.split(" ");
	if (verb === "call")
		call(name, Number(deadlineMs));
	else
		calls.get(name).cancel();
});
console.log("ready");
