/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/config.h"

#include <sys/param.h>

#include "control/features/door/haproxy/backends.h"
#include "control/features/door/haproxy/checks.h"
#include "control/features/door/haproxy/choices.h"
#include "control/features/door/haproxy/clients.h"
#include "control/features/door/haproxy/handshakes.h"
#include "control/features/door/haproxy/internal.h"
#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/options.h"
#include "control/features/door/haproxy/routes.h"
#include "control/features/door/haproxy/slots.h"
#include "control/features/door/haproxy/spares.h"
#include "control/features/door/haproxy/webhook.h"
#include "control/features/door/meter/access.h"
#include "control/features/door/meter/circles.h"

#define THREADS_MAX 8            /* Each thread has memory of its own for every server. */
#define WAIT_S 30                /* A request waits this long for a task that starts. */
#define WAITING_MAX 2000         /* Each request that waits for a backend keeps a buffer and a descriptor. */
#define OPTIONS_BUFFER_MIN 24576 /* An answer of an authentication service must fit into one buffer. */
#define WATCHED_BYTES 1000000    /* A smaller upload fits into the buffers on its way. */
#define CALLER_WAIT_S 5          /* A request waits this long for its caller's address to be in the map. */
#define HELLO_S 10               /* A client has this long to send its ClientHello. */
#define STREAMS_MAX 2048         /* A channel of gRPC has all its streams on one connection, and waits at this limit. */
#define TASK_STREAMS 100         /* Servers of HTTP/2 take at least this many streams on a connection. */
#define TLS_SESSIONS_MAX 2000
#define REWRITE_RESERVE_BYTES 1024 /* This is HAProxy's default for tune.maxrewrite. */

#define LOOKUP "map_beg(" DOOR_ROUTES_FILE ")"
#define EXACT "map_str(" DOOR_ROUTES_FILE ")"
#define LOG "\tlog stdout len %d format raw local0\n"
#define HAS(flag) "{ var(txn.flags) -m sub " flag " }"
#define IS_TLS "var(sess.scheme) -m str https"
#define REPEATABLE "{ method GET HEAD OPTIONS }"
#define WHOLE "{ var(txn.whole) -m found }"
#define MATCHED "{ var(txn.match) -m found }"
#define ANSWER(status, text) "return status " #status " content-type text/plain string \"" text "\\n\""
#define NOT_FOUND ANSWER(404, "No service answers at this name and path.")
#define TO_HTTPS "redirect prefix https://%[var(txn.host)] code 308"
#define FORBIDDEN ANSWER(403, "This service does not accept your address.")
#define NOT_BALANCED ANSWER(503, "This port is no longer balanced by request: connect again.")
#define AMBIGUOUS ANSWER(400, "A path must not contain '..', or spell the path of a route in another way.")
/* If a path does not match this, all servers find the same segments in it, as far as routes can name them. */
#define UNUSUAL_PATH "'//|/[.]+(/|$)|[;#\\\\]|%(00|2[5d-fD-F]|[3-7])'"

static void rule(struct buf *out, const char *kind, const char *text)
{
	buf_printf(out, "\t%s %s\n", kind, text);
}

/* The tasks need CPUs too, and a request costs less where fewer threads share the work. */
static unsigned threads_for(unsigned cpus)
{
	if (cpus < 2)
		return 1;
	return MIN(cpus / 2, THREADS_MAX);
}

static void put_global(struct buf *out, unsigned cpus)
{
	buf_printf(out,
	           "# meshd writes this file, and undoes changes to it.\n"
	           "global\n"
	           "\tstats socket fd@%d level admin\n"
	           "\tstats timeout 1m\n"
	           "\tnbthread %u\n",
	           DOOR_FD_RUNTIME, threads_for(cpus));
	buf_puts(out, "\tfd-hard-limit 131072\n"
	              "\thard-stop-after 12h\n"
	              "\ttune.http.maxhdr 500\n"
	              "\ttune.pattern.cache-size 0\n"
	              "\ttune.h2.initial-window-size 262144\n"
	              "\tssl-load-extra-files none\n"
	              "\tssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20\n");
}

/* HAProxy 2.6 has only one limit for both sides. */
static void put_streams_limit(struct buf *out)
{
	buf_printf(out,
	           ".if version_before(2.8)\n"
	           "\ttune.h2.max-concurrent-streams %d\n"
	           ".else\n"
	           "\ttune.h2.fe.max-concurrent-streams %d\n"
	           ".endif\n",
	           STREAMS_MAX, STREAMS_MAX);
}

/*
 * All names share their sessions, so one that was verified for one authority could be resumed for a name of another. With
 * the mark, a process has the same authorities in its map and its certificates for as long as it runs.
 */
static void put_sessions(struct buf *out, const struct door_want *w)
{
	int cache_size = w->asks_clients ? 0 : TLS_SESSIONS_MAX;
	const char *tickets = w->asks_clients ? " no-tls-tickets" : "";
	char mark[DOOR_MARK_MAX];

	door_handshakes_mark(w, mark);
	buf_printf(out,
	           "\ttune.ssl.cachesize %d\n"
	           "\tssl-default-bind-options ssl-min-ver TLSv1.2%s\n"
	           "\t# handshakes %s\n",
	           cache_size, tickets, mark);
}

/*
 * A client of HTTP/2 can end its request before the declared length. HAProxy then takes the request for whole, and the task
 * would read the next one as the rest of its body. So that connection is used again only if the whole body is here already.
 */
static void put_reuse(struct buf *out)
{
	rule(out, "http-reuse", "always");
	rule(out, "option", "http-pretend-keepalive"); /* A task that closes at once could destroy its early answer. */
	rule(out, "http-request",
	     "add-header connection close if { fc_http_major 2 } "
	     "{ req.fhdr(content-length),set-var(txn.length) -m found } "
	     "!{ req.body_len,strcmp(txn.length) eq 0 }");
}

/* answers.lua ends the uploads that block their connection. txn.upload names one, and sess.uploads its connection. */
static void put_upload_watch(struct buf *out)
{
	buf_printf(out,
	           ".if feature(LUA)\n"
	           "\thttp-request track-sc2 uuid,set-var(txn.upload) table uploads "
	           "if { fc_http_major 2 } { req.hdr_val(content-length),set-var(txn.size) -m int gt %d }\n"
	           "\thttp-request set-var(sess.uploads,ifnotexists) var(txn.upload) if { var(txn.upload) -m found }\n"
	           ".endif\n",
	           WATCHED_BYTES);
}

/*
 * When a task closes without an answer, HAProxy refuses the client's stream or closes its kept connection, and logs nothing.
 * Clients take both for "not processed", and send the request again. So the last attempt waits in answers.lua, which answers
 * with a status. Watched uploads and requests with txn.awaits wait there too. The rules run for each attempt.
 */
static void put_answer_wait(struct buf *out)
{
	buf_printf(out,
	           ".if feature(LUA)\n"
	           "\thttp-request set-var(txn.attempts) int(%d) unless " REPEATABLE "\n"
	           "\ttcp-response inspect-delay 24d\n"
	           "\ttcp-response content set-var(txn.attempts) var(txn.attempts,0),add(1)\n"
	           "\tacl awaits var(txn.attempts) -m int gt %d\n"
	           "\tacl awaits var(txn.upload) -m found\n"
	           "\tacl awaits var(txn.awaits) -m found\n"
	           "\ttcp-response content lua.await_answer if awaits !" WHOLE "\n"
	           ".endif\n",
	           DOOR_RETRIES, DOOR_RETRIES);
}

/*
 * A request that has come whole waits in a condition instead, and needs Lua only if no answer comes. HAProxy then passes the
 * task's close on as soon as the client sends or a rule pauses, so this is not for open requests or for routes with options.
 * A condition in the defaults would not be tested again.
 */
static void put_cheap_wait(struct buf *out)
{
	buf_puts(out, ".if feature(LUA)\n"
	              "\thttp-request set-var(txn.whole) int(1) if !" REPEATABLE " { internal.htx.has_eom }\n"
	              "\ttcp-response content lua.await_answer if " WHOLE " !{ res.ver -m found }\n"
	              ".endif\n");
}

/*
 * HAProxy 2.6 skips all rules when a task fails during an open request, such as a stream of gRPC. Only a filter still runs.
 * It costs each request of its backend some time, so only the backends of HTTP/2 have it.
 */
static void put_no_answer_filter(struct buf *out)
{
	buf_puts(out, ".if version_before(2.8)\n.if feature(LUA)\n"
	              "\tfilter lua.no_answer\n"
	              "\thttp-after-response set-var(txn.answered) int(1)\n"
	              ".endif\n.endif\n");
}

/*
 * HAProxy 2.6 marks a status 1xx of HTTP/1 as the end of the message. If the answer comes before that status is passed on, it
 * inherits the mark, and ends with its first buffer. A true end has the whole declared length, or the block that follows
 * the last chunk.
 */
static void put_false_end_mark(struct buf *out)
{
	static const char mark[] = "http-after-response set-var(txn.false_end) int(1),lua.mark_false_end "
				   "if { internal.htx.has_eom } !{ res.ver 2.0 }";

	rule(out, mark, "{ res.body_len,set-var(txn.arrived) -m found } { res.body_size,sub(txn.arrived) gt 0 }");
	rule(out, mark,
	     "{ res.fhdr_cnt(content-length) 0 } !{ internal.htx_blk.type(tail) HTX_BLK_EOT } "
	     "!{ status 101 204 304 } !{ method HEAD CONNECT }");
}

/*
 * answers.lua removes a false end, and resets a stream of HTTP/2 whose answer breaks off. The filter must follow the
 * compressor, which removes lengths.
 */
static void put_broken_answer_filter(struct buf *out)
{
	buf_puts(out, ".if version_before(2.8)\n.if feature(LUA)\n\tfilter lua.broken_answer\n");
	put_false_end_mark(out);
	buf_puts(out, ".endif\n.endif\n");
}

/* These rules choose no backend. They tell the filters about the request, and no other request runs before the filters begin. */
static void put_filter_marks(struct buf *out)
{
	buf_puts(out, ".if version_before(2.8)\n.if feature(LUA)\n"
	              "\tuse_backend next.h2c if !{ internal.htx.has_eom } { int(0),lua.mark_open -m found } FALSE\n"
	              "\tuse_backend next.h2c if { fc_http_major 2 } { int(0),lua.mark_http2 -m found } FALSE\n"
	              ".endif\n.endif\n");
}

/* After an upgrade to HTTP/2 the proxy would not see the client's requests. HAProxy 3.0 removes only the first header. */
static void put_upgrade_removal(struct buf *out)
{
	rule(out, "http-request", "del-header upgrade if { req.fhdr(upgrade) -i -m sub h2 }");
	rule(out, "http-request",
	     "del-header connection if { req.fhdr(http2-settings) -m found } !{ req.fhdr(upgrade) -m found }");
	rule(out, "http-request", "del-header http2-settings");
}

/* Backends use "tasks" or "streams"; HAProxy lets no frontend share defaults that have rules. */
static void put_defaults(struct buf *out)
{
	static const char backend[] = "\tbalance roundrobin\n"
				      "\ttimeout connect 2s\n"
				      "\ttimeout server 10m\n"
				      "\ttimeout tunnel 12h\n"
				      "\toption srvtcpka # ends the requests whose task's node has died\n"
				      "\tsrvtcpka-idle 10s\n"
				      "\tsrvtcpka-intvl 5s\n"
				      "\tsrvtcpka-cnt 4\n"
				      "\toption redispatch 1\n";

	buf_puts(out, "\ndefaults clients\n"
	              "\ttimeout client 10m\n"
	              "\ttimeout client-fin 30s\n"
	              "\toption clitcpka\n"
	              "\tclitcpka-idle 2m\n"
	              "\toption dontlognull\n");
	/* HAProxy 2.6 watches for the close of an HTTP/1.1 client only if the frontend has inherited this option. */
	buf_puts(out, ".if version_before(2.8)\n\toption abortonclose\n.endif\n");
	buf_printf(out, "\ndefaults streams\n\tmode tcp\n%s\tretries %d\n", backend, DOOR_RETRIES);

	buf_printf(out, "\ndefaults tasks\n\tmode http\n%s\tretries %d\n", backend, DOOR_RETRIES);
	put_upgrade_removal(out);
	put_reuse(out);
	/* The time must be noted before any rule waits. */
	rule(out, "tcp-response content", "set-var(txn.sent_ms,ifnotexists) date(0,ms)");
	put_upload_watch(out);
	put_answer_wait(out);
	buf_puts(out, "\toption abortonclose\n"
	              "\tretry-on conn-failure empty-response\n"
	              "\thttp-request disable-l7-retry unless " REPEATABLE "\n");
}

/* line is the format that the meter reads. The access log appends fields to it. */
static void put_log(struct buf *out, const struct door_want *w, const char *line)
{
	buf_printf(out, LOG "\tlog-format '%s%s'\n", DOOR_LINE_MAX, line, w->access_log ? DOOR_ACCESS_FIELDS : "");
}

static void put_fields(struct buf *out, const char *kind)
{
	rule(out, kind, "set-var(txn.flags) var(txn.match),field(1,|)");
	rule(out, kind, "set-var(txn.name) var(txn.match),field(2,|)");
}

/* Keeps the rule with the lowest number in txn.rule. A lookup that finds nothing leaves its variable as it is. */
static void put_named_rules(struct buf *out, const char *table, const char *fetch, const struct str_list *names)
{
	for (size_t i = 0; i < names->n; i++) {
		const char *name = names->v[i];
		buf_printf(out,
		           "\thttp-request set-var(txn.other) "
		           "str(=%s/),concat(,txn.service,/%s/),concat(,txn.value,/)," LOOKUP
		           " if { %s(%s),hex,set-var(txn.value) -m found }\n",
		           table, name, fetch, name);
		rule(out, "http-request",
		     "set-var(txn.rule) var(txn.other) if { var(txn.other),strcmp(txn.rule) lt 0 }");
	}
}

/* Only a request that had to wait comes to the rules after these. */
static void put_wait(struct buf *out, const char *kind, const char *done)
{
	buf_printf(out, "\t%s %s unless { str(=wait/),concat(,txn.backend,/),set-var(txn.wait)," LOOKUP " -m found }\n",
	           kind, done);
	rule(out, kind, "track-sc0 var(txn.backend) table waiting");
	buf_printf(out, ".if feature(LUA)\n\t%s lua.wait %d if { sc0_conn_cur le %d }\n.endif\n", kind, WAIT_S,
	           WAITING_MAX);
}

static void put_policy(struct buf *out, const char *kind, const char *forbidden)
{
	buf_printf(out, "\t%s %s if { str(=client/),concat(,txn.backend),concat(,txn.client)," LOOKUP " -m str no }\n",
	           kind, forbidden);
}

/* Refuses a request to an address on which the route does not answer, or from a source that it does not accept. */
static void put_address_limits(struct buf *out, const char *kind, const char *absent, const char *forbidden)
{
	rule(out, kind, "set-var(txn.service) var(txn.match),field(3,|)");
	rule(out, kind, "set-var-fmt(txn.node) /%[dst,hex,length]/%[dst,hex]");
	rule(out, kind, "set-var-fmt(txn.client) /%[src,hex,length]/%[src,hex]");
	/* A peer's private address counts for no range. As 0.0.0.0 it passes only where everybody does. */
	rule(out, kind, "set-var(txn.client) str(/8/00000000) if " DOOR_BY_VPN);

	buf_printf(out, "\t%s %s if { str(=address/),concat(,txn.service),concat(,txn.node)," LOOKUP " -m str no }\n",
	           kind, absent);
	buf_printf(out, "\t%s %s if { str(=source/),concat(,txn.service),concat(,txn.client)," LOOKUP " -m str no }\n",
	           kind, forbidden);
}

/* Sets txn.backend by the weights of a split, and txn.rule by the client's address. */
static void put_split(struct buf *out, const char *kind)
{
	buf_printf(out, "\t%s set-var(txn.number) rand(%d),hex\n", kind, DOOR_SHARES);
	buf_printf(out, "\t%s set-var(txn.number) src,crc32(1),mod(%d),hex if " HAS(DOOR_FLAG_AFFINITY) "\n", kind,
	           DOOR_SHARES);
	rule(out, kind, "set-var(txn.backend) str(=share/),concat(,txn.service,/),concat(,txn.number)," LOOKUP);

	rule(out, kind, "set-var(txn.rule) str(none|-)");
	rule(out, kind, "set-var(txn.rule) str(=range/),concat(,txn.service),concat(,txn.client)," LOOKUP);
}

/* Lets txn.rule override the weights, checks the policy of the chosen backend, and waits for its first task. */
static void put_admission(struct buf *out, const char *kind, const char *done, const char *forbidden)
{
	rule(out, kind, "set-var(txn.backend) var(txn.rule),field(2,|) unless { var(txn.rule) -m end |- }");
	put_policy(out, kind, forbidden);
	put_wait(out, kind, done);
	put_policy(out, kind, forbidden); /* The policy may have changed during the wait. */
}

/* Sets txn.backend for a request whose route has the flag DOOR_FLAG_RULES. */
static void put_http_rules(struct buf *out, const struct door_want *w, const char *forbidden)
{
	static const char kind[] = "http-request";

	put_address_limits(out, kind, NOT_FOUND, forbidden);
	put_split(out, kind);
	put_named_rules(out, "header", "req.fhdr", &w->headers);
	put_named_rules(out, "cookie", "req.cook", &w->cookies);
	put_admission(out, kind, "allow", forbidden);
}

/* Sets txn.backend for a connection that is passed through, and whose route has the flag DOOR_FLAG_RULES. */
static void put_passthrough_rules(struct buf *out)
{
	static const char kind[] = "tcp-request content";

	put_address_limits(out, kind, "reject", "reject");
	put_split(out, kind);
	put_admission(out, kind, "accept", "reject");
}

static void put_vpn_bind(struct buf *out, const struct door_want *w, int port, const char *words)
{
	if (w->peers)
		buf_printf(out, "\tbind " DP_PEERS_PROXY ":%d name " DOOR_VPN_LISTENER " %s\n", port, words);
}

/* While a name is passed through, port 443 first reads the name that the client asks for. */
static void put_sni_frontend(struct buf *out, const struct door_want *w)
{
	static const char kind[] = "tcp-request content";

	buf_printf(out, "\nfrontend sni from clients\n\tmode tcp\n\tbind fd@%d,fd@%d\n", DOOR_FD_HTTPS, DOOR_FD_HTTPS6);
	put_vpn_bind(out, w, DOOR_HTTPS_PORT, "");
	put_log(out, w, DOOR_LINE_PASSED("%[var(txn.name,-)]", "%b"));
	door_clients_connection(w, out);

	buf_printf(out, "\ttcp-request inspect-delay %ds\n", HELLO_S + WAIT_S);
	rule(out, kind, "reject unless { req.ssl_sni -m reg ^[A-Za-z0-9_.-]+$ }");
	rule(out, kind, "set-var(txn.host) req.ssl_sni,lower,rtrim(.)");
	rule(out, kind, "set-var(txn.match) str(=sni/),concat(,txn.host,/)," LOOKUP);
	rule(out, kind, "set-var(txn.parent) var(txn.host),field(2,.,0) unless " MATCHED);
	rule(out, kind, "set-var(txn.match) str(=sni/*.),concat(,txn.parent,/)," LOOKUP " unless " MATCHED);
	put_fields(out, kind);

	rule(out, kind, "set-log-level silent unless " HAS(DOOR_FLAG_PASSED));
	rule(out, kind, "accept unless " HAS(DOOR_FLAG_PASSED));
	rule(out, kind, "set-var(txn.backend) var(txn.match),field(4,|)");
	rule(out, kind, "accept unless " HAS(DOOR_FLAG_RULES));
	put_passthrough_rules(out);
	rule(out, "use_backend", "%[var(txn.backend)].tls if " HAS(DOOR_FLAG_PASSED));
	rule(out, "default_backend", "tls");

	buf_puts(out, "\nbackend tls from streams\n\tno option srvtcpka\n\tserver tls unix@" DOOR_TLS_SOCKET
	              " send-proxy-v2\n");
}

static void put_binds(struct buf *out, const struct door_want *w, enum door_frontend frontend)
{
	static const char ssl[] = "ssl crt-list " DOOR_CERTS_FILE " strict-sni alpn h2,http/1.1";

	if (frontend == DOOR_FRONTEND_HTTP) {
		if (!w->portless)
			buf_printf(out, "\tbind fd@%d,fd@%d\n", DOOR_FD_HTTP, DOOR_FD_HTTP6);
		buf_printf(out, "\tbind fd@%d accept-proxy name next\n", DOOR_FD_NEXT);
		put_vpn_bind(out, w, DOOR_HTTP_PORT, "");
	} else if (w->passthrough) {
		buf_printf(out, "\tbind fd@%d accept-proxy %s\n", DOOR_FD_TLS, ssl);
	} else {
		buf_printf(out, "\tbind fd@%d,fd@%d %s\n", DOOR_FD_HTTPS, DOOR_FD_HTTPS6, ssl);
		put_vpn_bind(out, w, DOOR_HTTPS_PORT, ssl);
	}
}

static void put_listeners(struct buf *out, const struct door_want *w, enum door_frontend frontend)
{
	static const char session[] = "tcp-request session";

	put_binds(out, w, frontend);
	door_clients_connection(w, out);

	rule(out, session, "set-var-fmt(sess.address) %[src]"); /* The address is formatted once for all requests. */
	rule(out, session, "set-var(sess.scheme) ssl_fc,iif(https,http)");
	rule(out, session, "set-var(sess.scheme) str(https) if { so_name next } { dst_port 443 }");
	door_handshakes_session(w, frontend, out);
	rule(out, "acl", "tls " IS_TLS);
}

/*
 * The runtime API no longer reaches a process that stops, so its routes and servers grow old. It leaves idle connections
 * open, because a request may be on its way, and passes that request to the newest process.
 */
static void put_stopping(struct buf *out)
{
	rule(out, "http-request",
	     "allow if { stopping } { str(next),set-var(txn.backend) -m found } "
	     "{ fc_http_major,sub(2),iif(http,h2c),set-var(txn.mode) -m found }");
}

static void put_next_head(struct buf *out, const char *name)
{
	buf_printf(out, "\nbackend %s from tasks\n", name);
	rule(out, "http-reuse", "never");
	rule(out, "no option", "srvtcpka");
	rule(out, "retry-on", "conn-failure");
	rule(out, "timeout server", "24d"); /* The next process applies the route's limits. */
	rule(out, "timeout tunnel", "24d");
	rule(out, "http-request", "set-log-level silent");
}

static void put_next_backend(struct buf *out, const struct door_want *w, const char *name, const char *options)
{
	put_next_head(out, name);
	rule(out, "http-request", "set-src var(sess.address)"); /* The next process finds the client itself. */
	rule(out, "http-request", "set-dst-port int(80)");
	rule(out, "http-request", "set-dst-port int(443) if { " IS_TLS " }");

	const char *client = door_handshakes_pass_on(w, out);
	buf_printf(out, "\tserver next unix@" DOOR_NEXT_SOCKET " send-proxy-v2%s%s\n", options, client);
}

/* Most requests are for a name that has one service and no rules. They skip all that follows, an eighth of their CPU time. */
static void put_shortcut(struct buf *out, enum door_frontend frontend)
{
	const char *no_challenge = frontend == DOOR_FRONTEND_HTTPS ? "" : "!{ path_beg /.well-known/ } ";
	const char *scheme = frontend == DOOR_FRONTEND_HTTPS ? "=https" : "=,sess.scheme";

	buf_printf(out,
	           "\thttp-request allow if %s{ req.fhdr(host),set-var(txn.name),concat(%s),"
	           "map_str(" DOOR_ROUTES_FILE "),set-var(txn.backend) -m found }\n",
	           no_challenge, scheme);
	rule(out, "http-request", "unset-var(txn.name)");
}

/* Tasks get the path as it was sent, so it must not be another spelling of a path that has another route. */
static void put_path_check(struct buf *out)
{
	static const char refuse[] = "http-request " AMBIGUOUS " if " HAS(DOOR_FLAG_PATH) " unusual";

	/* A target without a path counts as unusual too. */
	rule(out, "acl", "unusual var(txn.path,//) -m reg " UNUSUAL_PATH);
	buf_printf(out, ".if feature(LUA)\n\t%s !{ lua.one_route -m str yes }\n.else\n\t%s\n.endif\n", refuse, refuse);
}

/* Answers the challenges of the cluster's own orders. Others go to the tasks. */
static void put_challenge(struct buf *out)
{
	rule(out, "acl", "challenge path_reg ^/[.]well-known/acme-challenge/[A-Za-z0-9_-]{1,128}$");
	rule(out, "acl", "ours str(=token/),concat(,txn.token,/)," LOOKUP ",set-var(txn.thumbprint) -m found");
	rule(out, "acl", "ours str(=acme/),concat(,txn.host,/)," LOOKUP ",set-var(txn.thumbprint) -m found");
	rule(out, "http-request",
	     "return status 200 content-type text/plain lf-string %[var(txn.token)].%[var(txn.thumbprint)] "
	     "if { path_beg /.well-known/ } challenge { path,field(4,/),set-var(txn.token) -m found } ours");
}

/* The daemon's request has a host of its own, so that no process passes it to a task. */
static void put_route_probe(struct buf *out)
{
	rule(out, "http-request",
	     "set-log-level silent if { so_name next } { src 127.0.0.1 } { req.fhdr(host) -m str " DOOR_PROBE_HOST " } "
	     "{ req.fhdr(" DOOR_PROBE_HEADER "),set-var(txn.probe) -m found }");
	rule(out, "http-request", "return status 204 if { var(txn.probe)," LOOKUP " -m found }");
	rule(out, "http-request", "return status 410 if { var(txn.probe) -m found }");
}

static void put_lookup(struct buf *out, const struct door_want *w)
{
	static const char kind[] = "http-request";

	rule(out, kind, NOT_FOUND " unless { req.fhdr(host) -m reg ^[A-Za-z0-9_.-]+(:[0-9]*)?$ }");
	rule(out, kind, "set-var(txn.host) req.fhdr(host),field(1,:),lower,rtrim(.)");
	rule(out, kind, "set-var(txn.path) path");
	put_challenge(out);

	rule(out, kind, "set-var(txn.match) var(txn.host),concat(,txn.path,/)," LOOKUP);
	rule(out, kind, "set-var(txn.parent) var(txn.host),field(2,.,0) unless " MATCHED);
	rule(out, kind,
	     "set-var(txn.match) str(*.),concat(,txn.parent),concat(,txn.path,/)," LOOKUP " unless " MATCHED);
	if (w->options)
		buf_puts(out, ".if feature(LUA)\n\thttp-request lua.choose if { var(txn.match) -m beg " DOOR_CHOOSE
		              " }\n.endif\n");
	rule(out, kind, NOT_FOUND " unless " MATCHED);

	rule(out, kind, "set-var(txn.match) var(txn.match),field(2,|),concat(=held),map_str(" DOOR_ROUTES_FILE ")");
	put_fields(out, kind);
}

/* Redirects or refuses a request that has come by a scheme which its route does not serve. */
static void put_scheme_check(struct buf *out, const struct door_want *w)
{
	static const char kind[] = "http-request";

	rule(out, "acl", "secure req.fhdr(x-forwarded-proto) -m str https"); /* A trusted proxy may have ended TLS. */
	rule(out, kind, TO_HTTPS " if !tls " HAS(DOOR_FLAG_REDIRECT) " !secure !" HAS(DOOR_FLAG_PASSED));
	if (w->passthrough)
		rule(out, kind, TO_HTTPS " if !tls " HAS(DOOR_FLAG_PASSED) " !challenge");

	/* A browser sends a name on the connection of another one that the certificate covers. After 421 it connects anew. */
	rule(out, kind, ANSWER(421, "This name needs a connection of its own.") " if tls " HAS(DOOR_FLAG_PASSED));
	rule(out, kind, NOT_FOUND " if tls " HAS(DOOR_FLAG_PLAIN));
}

/* Sets txn.backend, and txn.mode if that is not "http". */
static void put_choice(struct buf *out, const struct door_want *w)
{
	static const char kind[] = "http-request";

	rule(out, kind, "set-var(txn.backend) var(txn.match),field(4,|)");
	rule(out, kind, "set-var(txn.mode) str(h2c) if " HAS(DOOR_FLAG_H2C));
	if (w->passthrough)
		rule(out, kind, "set-var(txn.mode) str(acme) if " HAS(DOOR_FLAG_PASSED));

	rule(out, kind, "allow unless " HAS(DOOR_FLAG_RULES));
	put_http_rules(out, w, FORBIDDEN);
	put_stopping(out);
	put_filter_marks(out);

	rule(out, "acl", "grpc req.fhdr(content-type) -m reg ^application/grpc($|[+;])");
	if (door_spares_used(w)) {
		rule(out, "acl", "lent var(txn.backend),map_str(" DOOR_MARKS_FILE "),set-var(txn.spare) -m found");
		rule(out, "use_backend", "%[var(txn.spare)].h2c if { fc_http_major 2 } grpc lent");
		rule(out, "use_backend", "%[var(txn.spare)].%[var(txn.mode,http)] if lent");
	}
	rule(out, "use_backend", "%[var(txn.backend)].h2c if { fc_http_major 2 } grpc");
	rule(out, "use_backend", "%[var(txn.backend)].%[var(txn.mode,http)]");
}

/* TLS has a frontend of its own, whose rules need not ask for the scheme or look for an ACME challenge. */
static void put_http_frontend(struct buf *out, const struct door_want *w, enum door_frontend frontend)
{
	buf_printf(out, "\nfrontend %s from clients\n", frontend == DOOR_FRONTEND_HTTPS ? "https" : "http");
	buf_puts(out, "\tmode http\n"
	              "\ttimeout http-request 30s\n"
	              "\ttimeout http-keep-alive 2m\n"
	              "\toption http-no-delay # or each part of a stream waits 200 ms for the next\n"
	              "\toption contstats # counts the bytes of an upload while it runs\n"
	              "\toption http-ignore-probes\n");
	if (door_spares_used(w))
		put_log(out, w, DOOR_LINE_REQUEST("%[var(txn.name,-)]", "%[var(txn.borrower,-)]%b", "%s"));
	else
		put_log(out, w, DOOR_LINE_REQUEST("%[var(txn.name,-)]", "%b", "%s"));

	put_listeners(out, w, frontend);
	rule(out, "option", "idle-close-on-response");
	if (frontend == DOOR_FRONTEND_HTTP)
		rule(out, "monitor-uri", DOOR_PROBE_URI);

	door_handshakes_request(w, frontend, out);
	put_stopping(out);
	if (w->access_log)
		rule(out, "http-request", DOOR_ACCESS_RULE);
	door_clients_request(w, frontend, out);

	if (w->webhooks)
		rule(out, "http-request", DOOR_WEBHOOK_RULE);
	put_shortcut(out, frontend);
	if (frontend == DOOR_FRONTEND_HTTP)
		put_route_probe(out);

	put_lookup(out, w);
	put_scheme_check(out, w);
	put_path_check(out);
	put_choice(out, w);
	buf_puts(out, DOOR_CIRCLE_RULES);
}

/* Requests to an authentication service are balanced, retried and made to wait like those of clients. */
static void put_auth_frontend(struct buf *out)
{
	buf_printf(out, "\nfrontend auth from clients\n\tmode http\n\tbind 127.0.0.1:%d\n", DOOR_AUTH_PORT);
	rule(out, "http-request", "set-var(txn.backend) req.fhdr(" DOOR_AUTH_HEADER ")");
	put_wait(out, "http-request", "allow");
	rule(out, "use_backend", "%[var(txn.backend)].http");
}

/* A task may connect before its address is in the map. */
static void put_caller(struct buf *out)
{
	static const char session[] = "tcp-request session";
	static const char kind[] = "http-request";

	rule(out, session, "set-var-fmt(sess.route) =internal/%[dst]/%[dst_port]/");
	rule(out, session, "set-var-fmt(sess.address) %[src]");
	rule(out, session, "set-var-fmt(sess.task) '=caller/%[src,hex,regsub(\"^.*(........)$\",\"\\1\")]/'");
	rule(out, session, "set-var(sess.caller) var(sess.task)," EXACT);

	rule(out, kind, "allow if { stopping } { str(internal),set-var(txn.backend) -m found }");
	rule(out, "acl", "known var(sess.caller) -m found");
	buf_printf(out, ".if feature(LUA)\n\t%s lua.find_caller %d unless known\n.endif\n", kind, CALLER_WAIT_S);
	rule(out, kind, "allow if !known { stopping } { str(internal),set-var(txn.backend) -m found }");
	rule(out, kind, ANSWER(503, "The proxy of this node does not know the calling task.") " unless known");
}

/* This frontend serves this node's tasks. They speak to it as to a task, so it keeps the protocol that they speak. */
static void put_internal_frontend(struct buf *out, const struct door_want *w)
{
	static const char kind[] = "http-request";
	char ip[IP_ADDR_TEXT_MAX];

	buf_puts(out, "\nfrontend internal from clients\n"
	              "\tmode http\n"
	              "\ttimeout client 24d\n"
	              "\toption http-no-delay\n"
	              "\toption contstats\n"
	              "\toption http-ignore-probes\n"
	              "\toption idle-close-on-response\n");
	buf_printf(out, LOG "\tlog-format '%s'\n", DOOR_LINE_MAX,
	           DOOR_LINE_REQUEST("%[var(sess.caller,-)]", "%[var(txn.backend,-)]:%b",
	                             "%[srv_name,map_str(" DOOR_MARKS_FILE ")]%s") DOOR_LINE_ENDS);
	/* Bytes that are not HTTP pass no rule, so their line looks the service up. */
	buf_printf(out, "\terror-log-format '%s'\n",
	           DOOR_LINE_REQUEST("%[var(sess.caller,-)]", "%[var(sess.route)," EXACT ",field(3,|)]", "-"));

	VEC_EACH(&w->listeners, const struct door_listener, l)
		buf_printf(out, "\tbind %s:%u\n", ip_addr_format(&l->ip, ip), l->port);
	buf_printf(out, "\tbind 127.0.0.1:%d accept-proxy\n", DOOR_INTERNAL_NEXT_PORT);

	put_caller(out);
	rule(out, kind, "del-header ^x.forwarded.caller -m reg if { req.hdr_names -m sub caller }");
	rule(out, kind, "add-header " DOOR_CALLER_HEADER " %[var(sess.caller),bytes(1)]");
	rule(out, kind, "add-header " DOOR_CALLER_ADDRESS_HEADER " %[var(sess.address)]");

	rule(out, kind,
	     NOT_BALANCED " hdr connection close unless { var(sess.route)," EXACT
	                  ",set-var(txn.match),field(4,|),set-var(txn.backend) -m found }");
	rule(out, kind, "allow unless { var(txn.match) -m beg " DOOR_FLAG_RULES " }");
	rule(out, kind, "set-var(txn.flags) var(txn.match),field(1,|)");
	put_http_rules(out, w, ANSWER(403, "The network policy does not allow this call."));
	rule(out, kind, "set-var(txn.backend) str(internal) if { stopping }");

	put_filter_marks(out);
	rule(out, "use_backend", "%[var(txn.backend)].h2c if { fc_http_major 2 }");
	rule(out, "use_backend", "%[var(txn.backend)].http");
}

static void put_internal_next_backend(struct buf *out, const char *name, const char *options)
{
	put_next_head(out, name);
	buf_printf(out, "\tserver next 127.0.0.1:%d send-proxy-v2%s\n", DOOR_INTERNAL_NEXT_PORT, options);
}

static void put_internal(struct buf *out, const struct door_want *w)
{
	put_internal_frontend(out, w);
	put_internal_next_backend(out, "internal.http", "");
	put_broken_answer_filter(out);
	put_internal_next_backend(out, "internal.h2c", DOOR_H2_WORDS);
	put_no_answer_filter(out);
	put_broken_answer_filter(out);
}

/* A body fills a buffer up to the reserve for added headers, which HAProxy limits to half of it. */
static void put_buffers(struct buf *out, const struct door_want *w)
{
	size_t reserve = REWRITE_RESERVE_BYTES + w->header_room;
	uint32_t header_index_bytes = w->header_bytes / 8;
	size_t size = w->header_bytes + header_index_bytes + w->header_room;
	if (w->options && size < OPTIONS_BUFFER_MIN)
		size = OPTIONS_BUFFER_MIN;

	if (w->header_room)
		buf_printf(out, "\ttune.maxrewrite %zu\n", reserve);
	buf_printf(out, "\ttune.bufsize %zu\n", MAX(size, 2 * reserve));
}

void door_config_head(const struct door_want *w, unsigned cpus, struct buf *out)
{
	put_global(out, cpus);
	put_streams_limit(out);
	put_sessions(out, w);
	put_buffers(out, w);
	/* In HAProxy 2.6.12 a request fails if it calls both a shared script and one of its thread. */
	buf_puts(out, "\n.if feature(LUA)\nglobal\n\tlua-load-per-thread " DOOR_SCRIPT_FILE "\n.endif\n");
	put_defaults(out);

	/* HAProxy keeps a map only if a rule names it. It reads this one first, so no mark is newer than its file. */
	buf_puts(out, "\nbackend marks from streams\n\tacl marks str(config),map(" DOOR_MARKS_FILE ") -m found\n");
	buf_puts(out, "\nbackend uploads from streams\n\tstick-table type string len 36 size 64k expire 1s store "
	              "bytes_in_cnt\n");
	buf_printf(
		out,
		"\nbackend waiting from streams\n\tstick-table type string len %d size 64k expire 1m store conn_cur\n",
		DOOR_NAME_MAX);

	if (w->options) {
		buf_puts(out, "\n.if feature(LUA)\nglobal\n\tlua-load-per-thread " DOOR_OPTIONS_FILE "\n.endif\n");
		put_auth_frontend(out);
	}
	if (w->passthrough && !w->portless)
		put_sni_frontend(out, w);
	put_http_frontend(out, w, DOOR_FRONTEND_HTTP);
	if (!w->portless)
		put_http_frontend(out, w, DOOR_FRONTEND_HTTPS);
	if (w->listeners.len)
		put_internal(out, w);

	if (w->webhooks)
		buf_puts(out, DOOR_WEBHOOK_BACKEND);
	put_next_backend(out, w, "next.http", "");
	put_broken_answer_filter(out);
	put_next_backend(out, w, "next.h2c", DOOR_H2_WORDS);
	put_no_answer_filter(out);
	put_broken_answer_filter(out);
}

static void put_request_words(const struct door_backend *b, const struct door_server *s, struct buf *out)
{
	bool h2 = b->mode == DOOR_MODE_H2C || s->h2;
	uint32_t weight = door_server_weight(b, s);

	buf_printf(out, " id %u", s->id);
	if (weight != 1)
		buf_printf(out, " weight %u", weight);
	if (b->mode != DOOR_MODE_TLS)
		buf_puts(out, h2 ? DOOR_POOL_WORDS : DOOR_HTTP1_POOL_WORDS);
	if (h2)
		buf_puts(out, DOOR_H2_WORDS);
	if (s->tls)
		buf_printf(out, " %s alpn %s", s->tls, h2 ? "h2" : "http/1.1");
}

static void put_check_words(const struct door_backend *b, const struct door_server *s, struct buf *out)
{
	buf_printf(out, " check inter 2s%s", s->proxy_protocol ? " check-send-proxy" : "");
	if (s->tls)
		buf_printf(out, " %s check-alpn %s", s->tls, b->mode == DOOR_MODE_CHECK_H2 ? "h2" : "http/1.1");
}

void door_config_server(const struct door_backend *b, const struct door_server *s, struct buf *out)
{
	buf_printf(out, "%s:%u", s->addr, s->port);
	if (door_mode_is_check(b->mode))
		put_check_words(b, s, out);
	else
		put_request_words(b, s, out);
	if (s->proxy_protocol)
		buf_puts(out, s->proxy_protocol == DOOR_PROXY_V1 ? " send-proxy" : " send-proxy-v2");
}

/* A server of HTTP/2 answers the preface and an empty frame SETTINGS with a frame of that type. */
static void put_preface_check(struct buf *out)
{
	rule(out, "option", "tcp-check");
	rule(out, "tcp-check send-binary", "505249202A20485454502F322E300D0A0D0A534D0D0A0D0A000000040000000000");
	rule(out, "tcp-check expect", "min-recv 9 rbinary ^......040000000000");
}

/*
 * HAProxy 2.6 assumes that a task takes STREAMS_MAX streams until the task has named its limit, and fails those that the
 * task refuses. Only requests with the same SNI share a connection, also without TLS, so this keeps a burst in parts.
 */
static void put_burst_limit(struct buf *out)
{
	buf_printf(out, ".if version_before(2.8)\n\tdefault-server sni be_conn,div(%d)\n.endif\n", TASK_STREAMS);
}

static void put_mode_rules(struct buf *out, enum door_mode mode)
{
	switch (mode) {
	case DOOR_MODE_CHECK_H2:
		put_preface_check(out);
		break;
	case DOOR_MODE_H2C:
		/* A client that reads slowly would hold up the others on a shared connection. */
		rule(out, "http-reuse", "safe");
		put_burst_limit(out);
		rule(out, "http-response", DOOR_LINE_GRPC_RULE);
		put_no_answer_filter(out);
		break;
	case DOOR_MODE_ACME:
		/* A task without port 80 may answer the challenge over TLS. */
		buf_puts(out, "\tretries 0\n"
		              "\thttp-after-response set-header location https://%[var(txn.host)]%[var(txn.path)]"
		              " if { status 503 }\n"
		              "\thttp-after-response set-status 308 if { status 503 }\n");
		break;
	default:
		break;
	}
}

static void put_backend(struct buf *out, const struct door_backend *b)
{
	bool tcp = b->mode == DOOR_MODE_TLS || door_mode_is_check(b->mode);
	bool serves_requests = b->mode == DOOR_MODE_HTTP || b->mode == DOOR_MODE_H2C;
	buf_printf(out, "\nbackend %s from %s\n", b->name, tcp ? "streams" : "tasks");

	put_mode_rules(out, b->mode);
	if (b->rules)
		buf_puts(out, b->rules);
	else if (serves_requests)
		put_cheap_wait(out);
	if (serves_requests)
		put_broken_answer_filter(out);
	if (b->sleeps)
		buf_puts(out, "\ttimeout connect 15s\n\tno option srvtcpka # probes would keep it awake\n");

	if (b->by_load)
		rule(out, "balance", "leastconn");
	if (b->affinity_s)
		buf_printf(out,
		           "\tbalance source\n"
		           "\thash-type consistent\n"
		           "\tstick-table type ipv6 size 64k expire %us\n"
		           "\tstick on src\n",
		           b->affinity_s);

	VEC_EACH(&b->servers, const struct door_server, s) {
		buf_printf(out, "\tserver %s ", s->name);
		door_config_server(b, s, out);
		buf_put_u8(out, '\n');
	}
	door_slots_config(b, out);
}

/*
 * The marks name a server for the first attempts while all others are paused. Retries ignore this rule. HAProxy warns if
 * a rule for requests follows it.
 */
static void put_first_server(struct buf *out, const struct door_backend *b)
{
	if (b->affinity_s || door_mode_is_check(b->mode))
		return;
	rule(out, "use-server",
	     "%[var(txn.first)] if { be_name,map_str(" DOOR_MARKS_FILE "),set-var(txn.first) -m found }");
}

static void put_spare(struct buf *out, enum door_spare_kind kind, unsigned number, enum door_mode mode)
{
	struct door_backend b = { .mode = mode, .sleeps = kind == DOOR_SPARE_SLEEPING };

	door_spare_name(kind, number, mode == DOOR_MODE_H2C ? ".h2c" : ".http", b.name);
	put_backend(out, &b);
	rule(out, "http-request", "set-var(txn.borrower) var(txn.backend)");
	put_first_server(out, &b);
}

static void put_spares(struct buf *out, const struct door_want *w, enum door_spare_kind kind)
{
	unsigned count = door_spares_count(w, kind);
	for (unsigned i = 0; i < count; i++) {
		put_spare(out, kind, i, DOOR_MODE_HTTP);
		put_spare(out, kind, i, DOOR_MODE_H2C);
	}
}

void door_config_backends(const struct door_want *w, struct buf *out)
{
	MAP_FOREACH(&w->sections, e)
		buf_printf(out, "\n%s", (const char *)e->value);
	MAP_FOREACH(&w->backends, e) {
		put_backend(out, e->value);
		put_first_server(out, e->value);
	}

	put_spares(out, w, DOOR_SPARE_ORDINARY);
	put_spares(out, w, DOOR_SPARE_SLEEPING);
}
