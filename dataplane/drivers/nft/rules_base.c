/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The part that never changes: the sets, the chains with hooks and those they jump to, the counters that always exist.
 */
#include "dataplane/dp.h"
#include "dataplane/drivers/nft/rules_int.h"

enum set_kind {
	WANTED,     /* rules_build makes its elements */
	COUNTING,   /* the same, with counters */
	REMEMBERED, /* rules add its elements */
	RESERVE,    /* the same, for a quarter as many */
	BANS,       /* rules_bans.c writes them */
};
static const struct {
	const char *name, *type;
	enum set_kind kind;
} sets[] = {
	{ "set standing", "type mark . mark" },
	{ "set addrs", "type ipv4_addr; flags interval" },
	{ "set moving", "type ipv4_addr" },
	{ "set nodes", "type ipv4_addr" },
	{ "set fast_ports", "type ipv4_addr . inet_service" },
	{ "set fast_origins", "type mark" },
	{ "set tasks", "type ipv4_addr" },
	{ "set routed", "type ipv4_addr" },
	{ "set confined", "type ipv4_addr" },
	{ "set pings", "type ipv4_addr" },
	{ "set ifaddrs", "type ifname . ipv4_addr . ether_addr" },
	{ "set direct", "type inet_proto . inet_service" },
	{ "set open", "type inet_proto . inet_service" },
	{ "set banned", "type ipv4_addr", BANS },
	{ "set banned_ranges", "type ipv4_addr; flags interval", BANS },
	{ "set ruled", "type inet_proto" },
	{ "set overlay", "type ipv4_addr; flags interval" },
	{ "set samenet", "type ipv4_addr . ipv4_addr; flags interval" },
	{ "set proxies", "type ipv4_addr" },
	{ "set proxy_only", "type ipv4_addr" },
	{ "set apart", "type ipv4_addr" },
	{ "set public_ports", "type ipv4_addr . inet_service" },
	{ "set net_in", "type ipv4_addr; counter", COUNTING },
	{ "set net_out", "type ipv4_addr; counter", COUNTING },
	{ "set pub_in", "type ipv4_addr; counter", COUNTING },
	{ "set pub_out", "type ipv4_addr; counter", COUNTING },
	{ "set net_rst_in", "type ipv4_addr; counter", COUNTING },
	{ "set net_rst_out", "type ipv4_addr; counter", COUNTING },
	{ "set pub_rst_in", "type ipv4_addr; counter", COUNTING },
	{ "set pub_rst_out", "type ipv4_addr; counter", COUNTING },
	{ "set pub_conns", "type ipv4_addr; counter", COUNTING },
	{ "set vip_conns", "type ipv4_addr; counter", COUNTING },
	{ "map vips", "type ipv4_addr : verdict" },
	{ "map published", "type inet_proto . inet_service : verdict" },
	{ "map published_lo", "type inet_proto . inet_service : verdict" },
	{ "map searched", "type ipv4_addr . inet_service : verdict" },
	{ "map live", "type mark : verdict" },
	{ "map live_at", "type mark : ipv4_addr" },
	{ "map marks", "type ipv4_addr : mark" },
	{ "map serving", "type mark : verdict" },
	{ "map keeping", "type mark : verdict" },
	{ "map hostports", "type inet_proto . inet_service : ipv4_addr . inet_service" },
	{ "set moving_hostports", "type ipv4_addr . inet_service" },
	{ "map here", "type mark . inet_proto . inet_service : ipv4_addr . inet_service" },
	{ "map tunnelled", "type ether_addr . inet_proto . inet_service : ipv4_addr . inet_service" },
	{ "map origins", "type ether_addr : mark" },
	{ "set by_node", "type mark" },
	{ "map ways_back", "type mark : ipv4_addr" },
	{ "map masq_as", "type mark : ipv4_addr" },
	{ "map snats", "type ipv4_addr : ipv4_addr" },
	{ "map hairpins", "type ipv4_addr . ipv4_addr : ipv4_addr" },
	{ "map flows", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map syns", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map ended", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map task_fins", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map datagrams", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map answered", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map sessions", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map admitted", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "map reserve", "typeof " RULES_FLOW " : meta mark; flags dynamic,timeout", RESERVE },
	{ "set busy", "type mark" },
	{ "set busy_addrs", "type ipv4_addr" },
	{ "map affine", "typeof ip saddr . meta mark : meta mark; flags dynamic,timeout", REMEMBERED },
	{ "set passed_ports", "type inet_service" },
};
const char *const rules_counting[RULES_COUNTING_MAX] = {
	[COUNT_NET_IN] = "net_in",         [COUNT_NET_OUT] = "net_out",         [COUNT_PUB_IN] = "pub_in",
	[COUNT_PUB_OUT] = "pub_out",       [COUNT_NET_RST_IN] = "net_rst_in",   [COUNT_NET_RST_OUT] = "net_rst_out",
	[COUNT_PUB_RST_IN] = "pub_rst_in", [COUNT_PUB_RST_OUT] = "pub_rst_out", [COUNT_PUB_CONNS] = "pub_conns",
	[COUNT_VIP_CONNS] = "vip_conns",
};

static const char *const fixed[][2] = {
	{ RULES_DROP "spoof", "a task sent with an address that is not its own" },
	{ RULES_DROP "unknown_dst", "address of the network that no task has" },
	{ RULES_DROP "isolated", "address of another network" },
	{ RULES_DROP "internal", "an internal network has no outbound access" },
	{ RULES_DROP "no_backend", "the service has no serving task" },
	{ RULES_DROP "unknown_node", "tunnelled by a machine that is not of the cluster" },
	{ RULES_DROP "unknown_src", "tunnelled with a source its sender does not run" },
	{ RULES_DROP "no_port", "tunnelled for a port that nothing publishes" },
	{ RULES_DROP "source", "a published port that this client's address may not dial" },
	{ RULES_DROP "banned", "a client that is banned from all published ports" },
	{ RULES_DROP "tunnel_port", "a task sent to the port of the tunnels, outside" },
	{ RULES_DROP "flow_full", "the table of open connections is full, or no client port is free" },
	{ RULES_EVENT "flow_new", "flows begun with a task of this node" },
	{ RULES_EVENT "echo", "echo requests answered for service addresses and gateways" },
	{ RULES_EVENT "vip", "flows to a service address pointed to a task" },
	{ RULES_EVENT "passed_on", "packets to published ports passed on to another node" },
	{ RULES_EVENT "firewall", "first packets of clients, given to the machine's firewall" },
	{ RULES_EVENT "unheld", "those whose flow there was no room to remember" },
	{ RULES_EVENT "full_syns", "handshakes that found their map full" },
	{ RULES_EVENT "full_flows", "connections that found their map full" },
	{ RULES_EVENT "full_datagrams", "datagrams that found their map full" },
	{ RULES_DROP "ipv6_nd", "IPv6 neighbour and router discovery, harmless" }, /* the last: table ip has none */
};

const char *rules_fixed_counter(size_t i, const char **text)
{
	if (i >= ARRAY_SIZE(fixed))
		return NULL;
	*text = fixed[i][1];
	return fixed[i][0];
}

/*
 * Placeholders: @V the tunnel device, @M the prefix of all our devices, @S this node's address (of IPv6: what stands for it), @P the tunnel's port,
 * @K the key of a flow, @A that of an answer's flow, @T gives a new flow a session's time in conntrack,
 * @Q that of the flow an ICMP error is about, @F DP_FORWARD_MARK; @L accepts, with that mark for the tables
 * of others; @D(id) counts a drop and drops, @E(id) counts an event; @B RULES_MARK_BACK. Rules that begin with @4 or @6 are for table
 * ip or ip6 alone. A line @*4 or @*6 stands for the rules that copy the DSCP of an inner packet of that version.
 *
 * A rule has its cheapest match first: a field of the packet or of conntrack, then a device's name, then a set.
 * The kernel tests a field of the packet for equality without a call, so rules that most packets meet begin with "ip protocol".
 */
static const char base[] =
	"chain tunnelled_answer {\n"
	" fib daddr type != local notrack\n"
	" ip protocol udp goto note_answer\n"
	" ip protocol tcp tcp flags fin,rst jump note_close\n"
	" meta mark & 0xff000000 == 0x6d000000 meta mark set 0x0\n"
	"}\n"
	/* A connection leaves "flows" when both ends have closed it. Until then, "ended" or "task_fins" notes the first FIN. */
	"chain note_close {\n"
	" meta mark set @A map @ended goto end_by_task\n"
	" tcp flags rst meta mark set @A map @flows goto end_by_task\n"
	" meta mark set @A map @flows update @task_fins { @A timeout 60s : meta mark }\n"
	"}\n"
	"chain end_by_task {\n"
	" delete @flows { @A : meta mark }\n"
	" update @ended { @A timeout 60s : meta mark }\n"
	"}\n"
	/* An answer counts as use of its flow. A flow that finds these maps full keeps its time in "datagrams". */
	"chain note_answer {\n"
	" meta mark set @A map @sessions update @sessions { @A timeout 3m : meta mark } meta mark set 0x0 return\n"
	" meta mark set @A map @answered update @sessions { @A timeout 3m : meta mark } meta mark set 0x0 return\n"
	" meta mark set @A map @datagrams update @answered { @A timeout 3m : meta mark }\n"
	" meta mark & 0xff000000 == 0x6d000000 meta mark set 0x0\n"
	"}\n"
	"chain from_tunnel {\n"
	" ether daddr " RULES_ANSWER_MAC " goto tunnelled_answer\n"
	" ip daddr @overlay return\n"
	/* A client's connection to an address of the cluster may go on by a link of this node, where it has no zone. */
	" ip daddr @addrs ip saddr != @addrs return\n"
	/*
	 * When this host connects to a published port, another node may send the packet back to a task here. Conntrack
	 * has seen it leave with the same addresses and ports, so it needs a zone of its own.
	 */
	" ct original zone set 1\n"
	"}\n"
	/*
	 * Conntrack has seen no answer of a connection that is passed on, so rules of the machine would take its later packets
	 * for new or invalid. "ct mark set" only looks the flow up.
	 */
	"chain untrack_passed {\n"
	" tcp flags syn return\n"
	" ip hdrlength != 5 return\n"
	" ct mark set @K map @flows notrack return\n"
	" ct mark set @K map @syns notrack return\n"
	" ct mark set @K map @ended notrack return\n"
	" ct mark set @K map @reserve notrack\n"
	"}\n"
	/* The fast path passes on the packets of open connections before conntrack makes an entry for each. */
	"chain pass_fast {\n"
	" meta mark set @K map @flows goto recall_flow\n"
	" meta mark set @K map @ended goto recall_ended\n"
	" meta mark set @K map @syns meta mark vmap @live\n"
	"}\n"
	"chain note_origin {\n"
	/* Answers go back by the node that the client's last packet came through. A proxy's call of a virtual IP is no such flow. */
	" ct status dnat ct direction original meta l4proto . th dport != @direct ct mark set ether saddr map "
	"@origins\n"
	" accept\n"
	"}\n"
	"chain from_task {\n"
	" iifname . ip saddr . ether saddr @ifaddrs goto from_itself\n"
	/* Nobody needs an answer: the host is the task's only neighbour, and that is fixed (wire.c). */
	"@6 icmpv6 type { 130-137, 143 } @D(ipv6_nd)\n"
	" @D(spoof)\n"
	"}\n"
	/* The fast path does at once what NAT and the chain "answer" would do after routing. */
	"chain answer_fast {\n"
	" ip saddr @pub_out ip saddr set ct original ip daddr tcp sport set ct original proto-dst"
	" dup to ct mark map @ways_back device \"@V\" drop\n"
	"}\n"
	"chain from_itself {\n"
	" ct mark != 0 ct status & (snat | dnat) == dnat tcp flags & rst == 0 ct mark @fast_origins ct direction reply"
	" goto answer_fast\n"
	" ct status dnat ct direction reply ct original ip daddr != @overlay goto published_out\n"
	" ip saddr @net_out\n"
	" ip protocol tcp tcp flags rst ip saddr @net_rst_out\n"
	/* Conntrack keeps no flow that is passed on, so "choose" has nothing left to do for these. */
	" ct state established,related accept\n"
	" ip daddr 127.0.0.0/8 @D(isolated)\n"
	/* Over IPv6, the ingress network may be a task's way out. */
	" ip saddr @proxy_only ip daddr != @proxies ip saddr != @tasks @D(isolated)\n"
	"@6 ip saddr @proxy_only ip daddr != @proxies ip daddr @overlay @D(isolated)\n"
	/* Other nodes would take these for tunnelled packets of this node. */
	" ip daddr != @overlay udp dport @P @D(tunnel_port)\n"
	" ip daddr @overlay ip saddr . ip daddr != @samenet @D(isolated)\n"
	"}\n"
	"chain published_out {\n"
	" ip saddr @pub_out\n"
	" ip protocol tcp tcp flags rst ip saddr @pub_rst_out\n"
	" accept\n"
	"}\n"
	/* For the sender this node is the last hop, or the first router, but up to two nodes forward the packet. */
	"chain near {\n"
	/* This node's own probes, which its daemon has read by now. Those of others are routed back (alive/packet.c). */
	"@4 iifname \"@V\" udp sport 0 udp dport 9 fib daddr type local drop\n"
	" iifname \"@V\" ip ttl set 3 return\n"
	" ip daddr @overlay ip ttl set 3 return\n"
	/* A cloud's metadata service answers with a TTL of 1, so that its tokens reach no container. */
	" iifname != \"@M*\" ct direction reply return\n"
	" ip daddr @addrs ip ttl set 3\n"
	"}\n"
	/* Bans are for clients outside, not for this host or its tasks, and only for published ports (rules_bans.c). */
	"chain ban {\n"
	" iifname { \"@M*\", \"lo\" } return\n"
	" ct direction reply return\n"
	" ip daddr @addrs meta l4proto . th dport @open @D(banned)\n"
	"}\n"
	/* Packets for other nodes leave before the kernel checks their source. */
	"chain local_source {\n"
	" iifname { \"@M*\", \"lo\" } return\n"
	" ip daddr @addrs meta l4proto . th dport @open @D(source)\n"
	"}\n"
	"chain choose {\n"
	" type filter hook prerouting priority mangle; policy accept;\n"
	" ip ttl & 0xfc == 0 ip ttl < 3 jump near\n"
	/* The tunnel device has its port on all addresses, so no service has it. */
	" ip protocol udp udp dport @P iifname != \"@M*\" return\n"
	" iifname \"@V\" goto note_origin\n"
	" iifname \"@M*\" jump from_task\n"
	" ip protocol udp udp dport @P return\n"
	/* This node holds the address now. */
	" ct mark != 0 ct direction original iifname != \"@M*\" ct mark @by_node ct mark set 0x0\n"
	/* Later datagrams for a task here come no further, and make their flow a session. */
	" ip protocol udp ct status dnat ct direction original meta mark set @K map @datagrams"
	" update @datagrams { @K timeout 3m : meta mark }\n"
	" ct status dnat iifname != \"lo\" return\n"
	/* Answers to connections of this host, whose source port may be a published one. */
	" ct direction reply iifname != \"lo\" return\n"
	"@4 ip saddr 127.0.0.0/8 jump local_source\n"
	"@4 ip saddr @S jump local_source\n"
	"@6 ip saddr ::/64 jump local_source\n"
	" ip daddr @addrs meta l4proto . th dport vmap @published\n"
	/* ICMP errors about flows that were passed on: conntrack does not know those. */
	" ct state invalid ip daddr @addrs icmp type { 3, 11, 12 } ip hdrlength 5 goto pass_error\n"
	"}\n"
	/*
	 * The error quotes a packet to the client: its IP header must have no options (0x45); then comes the protocol.
	 */
	"chain pass_error {\n"
	" @nh,224,8 != 0x45 return\n"
	" meta mark set @Q map @reserve goto send_error\n"
	" @nh,296,8 17 meta mark set @Q map @datagrams goto send_error\n"
	" @nh,296,8 17 meta mark set @Q map @sessions goto send_error\n"
	" @nh,296,8 132 meta mark set @Q map @datagrams goto send_error\n"
	" @nh,296,8 != 6 return\n"
	" meta mark set @Q map @flows goto send_error\n"
	" meta mark set @Q map @ended goto send_error\n"
	" meta mark set @Q map @syns goto send_error\n"
	"}\n"
	"chain send_error {\n"
	" dup to meta mark map @live_at device \"@V\" @E(passed_on) drop\n"
	"}\n"
	/* The tunnel device takes DSCP from the route, not from the inner IP header, which begins at bit 400. */
	"chain dscp_of4 {\n"
	"@*4\n"
	"}\n"
	"chain dscp_of6 {\n"
	"@*6\n"
	"}\n"
	"chain to_tunnel {\n"
	" @nh,400,16 & 0xffc0 == 0x6000 return\n"
	" ip daddr != @nodes return\n"
	" @nh,400,4 6 goto dscp_of6\n"
	" goto dscp_of4\n"
	"}\n"
	/* Later packets of this host's connections are translated by conntrack, or come to "choose" through lo. */
	"chain choose_first {\n"
	" type nat hook output priority -150; policy accept;\n"
	" udp dport @P return\n"
	" oifname \"@M*\" return\n"
	" ip daddr 127.0.0.0/8 meta l4proto . th dport vmap @published_lo\n"
	" ip daddr @addrs meta l4proto . th dport vmap @published\n"
	"}\n"
	/*
	 * Sends packets of known flows where those went before, if that task still exists. A SYN begins a new flow and
	 * deletes the old entries. Closed connections are in "ended": their last ACKs would keep them in "flows" for
	 * hours.
	 */
	"chain anew {\n"
	" delete @syns { @K : meta mark }\n"
	" delete @flows { @K : meta mark }\n"
	" delete @ended { @K : meta mark }\n"
	" delete @reserve { @K : meta mark }\n"
	"}\n"
	"chain pass_on {\n"
	" meta iif 0 meta mark vmap @live\n"
	" dup to meta mark map @live_at device \"@V\" @E(passed_on) drop\n"
	" goto anew\n"
	"}\n"
	"chain recall_ended {\n"
	" update @ended { @K timeout 60s : meta mark }\n"
	" goto pass_on\n"
	"}\n"
	"chain end_by_client {\n"
	" delete @flows { @K : meta mark }\n"
	" goto recall_ended\n"
	"}\n"
	/* With direct return, this node would not see the task's FIN. */
	"chain close_flow {\n"
	" tcp flags rst goto end_by_client\n"
	" meta mark set @K map @task_fins delete @task_fins { @K : meta mark } goto end_by_client\n"
	" meta l4proto . th dport @direct goto end_by_client\n"
	" update @ended { @K timeout 1h : meta mark } update @flows { @K timeout 1h : meta mark } goto pass_on\n"
	" goto end_by_client\n"
	"}\n"
	"chain recall_flow {\n"
	" tcp flags fin,rst goto close_flow\n"
	/* One packet in eight renews the timeout: a connection with a packet a minute does not expire. */
	" numgen random mod 8 0 update @flows { @K timeout 3h : meta mark }\n"
	" goto pass_on\n"
	"}\n"
	/* A connection leaves the reserve as soon as "flows" has room. */
	"chain recall_reserve {\n"
	" tcp flags fin,rst delete @reserve { @K : meta mark } goto recall_ended\n"
	" update @flows { @K timeout 3h : meta mark } delete @reserve { @K : meta mark } goto pass_on\n"
	" update @reserve { @K timeout 3h : meta mark }\n"
	" goto pass_on\n"
	"}\n"
	"chain forget_datagram {\n"
	" delete @datagrams { @K : meta mark }\n"
	" delete @answered { @K : meta mark }\n"
	" delete @sessions { @K : meta mark }\n"
	" delete @reserve { @K : meta mark }\n"
	"}\n"
	/* An association is stored like a flow of datagrams, whose entry its heartbeats renew. It stays with a draining task. */
	"chain recall_association {\n"
	" " RULES_SCTP_INIT " goto forget_datagram\n"
	" meta mark set @K map @datagrams meta mark vmap @live\n"
	" meta mark set @K map @reserve meta mark vmap @live\n"
	" goto forget_datagram\n"
	"}\n"
	"chain recall_datagram {\n"
	" meta l4proto sctp goto recall_association\n"
	" meta mark set @K map @datagrams meta mark vmap @serving\n"
	" meta mark set @K map @reserve meta mark vmap @serving\n"
	" meta mark set @K map @sessions update @sessions { @K timeout 3m : meta mark } meta mark vmap @keeping\n"
	" meta mark set @K map @answered update @answered { @K timeout 3m : meta mark } meta mark vmap @serving\n"
	" goto forget_datagram\n"
	"}\n"
	"chain recall {\n"
	" ip hdrlength != 5 return\n"
	" meta l4proto != tcp goto recall_datagram\n"
	" tcp flags & (fin | syn | rst | ack) == syn goto anew\n"
	" meta mark set @K map @flows goto recall_flow\n"
	" meta mark set @K map @ended goto recall_ended\n"
	" meta mark set @K map @syns meta mark vmap @live\n"
	" meta mark set @K map @reserve goto recall_reserve\n"
	" goto anew\n"
	"}\n"
	/*
	 * Stores the chosen task, which is in the mark. A SYN's entry lasts a minute, so that a flood of them evicts no
	 * open connection.
	 */
	"chain store {\n"
	" @E(passed_on)\n"
	" ip hdrlength != 5 return\n"
	" meta l4proto != tcp goto store_datagram\n"
	" tcp flags & (fin | syn | rst | ack) == syn goto store_syn\n"
	" tcp flags & (fin | rst) != 0 update @ended { @K timeout 60s : meta mark } return\n"
	" tcp flags & (fin | syn | rst) != 0 delete @syns { @K : meta mark } @E(unheld) return\n"
	" meta mark set @K map @syns goto store_open\n"
	/* A single ACK may be the last one of a connection for which "ended" had no room. */
	" tcp flags == ack update @syns { @K timeout 2s : meta mark } return\n"
	" update @flows { @K timeout 3h : meta mark } return\n"
	" @E(full_flows) @E(unheld)\n"
	"}\n"
	/* What finds its map full goes to "reserve", unless its service is among those that have filled the map (room.h). */
	"chain store_syn {\n"
	" meta mark @busy update @syns { @K timeout 3s : meta mark } return\n"
	" update @syns { @K timeout 60s : meta mark } return\n"
	" @E(full_syns) meta mark != @busy update @reserve { @K timeout 10s : meta mark } return\n"
	" @E(unheld)\n"
	/* The machine's firewall may drop all later packets of a connection that has no entry, so none begins. */
	" ct status dnat iifname != \"lo\" @D(flow_full)\n"
	"}\n"
	"chain store_open {\n"
	" delete @syns { @K : meta mark }\n"
	" update @flows { @K timeout 3h : meta mark } return\n"
	" @E(full_flows) meta mark != @busy update @reserve { @K timeout 3h : meta mark } return\n"
	" @E(unheld)\n"
	/* For the same reason, "hold" resets one that has begun. */
	" ct state untracked meta mark set 0x0\n"
	"}\n"
	/* A flow becomes a session with its second datagram. */
	"chain store_datagram {\n"
	" meta mark set @K map @datagrams update @datagrams { @K timeout 3m : meta mark } return\n"
	" meta l4proto udp update @datagrams { @K timeout 30s : meta mark } return\n"
	" update @datagrams { @K timeout 3m : meta mark } return\n"
	" @E(full_datagrams) meta mark set @K map @reserve update @reserve { @K timeout 3m : meta mark } return\n"
	" meta mark != @busy update @reserve { @K timeout 30s : meta mark } return\n"
	" @E(unheld)\n"
	"}\n"
	/*
	 * While the machine's firewall has rules, a flow's first packet for a task elsewhere is translated to that task,
	 * passes FORWARD, and comes to "admit". "ct mark set" only looks the flow up: conntrack keeps none of these flows.
	 */
	"chain ask {\n"
	" iifname { \"@M*\", \"lo\" } return\n"
	" ct state untracked return\n"
	" meta l4proto tcp ct mark set @K map @syns return\n"
	" meta l4proto udp ct mark set @K map @admitted return\n"
	" meta l4proto sctp ct mark set @K map @datagrams return\n"
	" meta l4proto sctp ct state invalid return\n"
	" @E(firewall) accept\n"
	"}\n"
	"chain hold {\n"
	" meta l4proto @ruled jump ask\n"
	" jump store\n"
	" meta mark 0x0 meta l4proto tcp counter name \"drop_flow_full\" reject with tcp reset\n"
	"}\n"
	"chain admit {\n"
	" meta mark set ip daddr map @marks\n"
	" ip saddr set ct original ip saddr ip daddr set ct original ip daddr\n"
	" tcp sport set ct original proto-src\n"
	" udp sport set ct original proto-src ip hdrlength 5 update @admitted { @K timeout 10s : meta mark }\n"
	" jump store\n"
	" dup to meta mark map @live_at device \"@V\"\n"
	" drop\n"
	"}\n"
	"chain from_node {\n"
	" meta l4proto . th dport != @direct ct mark set ether saddr map @origins\n"
	" dnat ip to ether daddr . meta l4proto . th dport map @tunnelled\n"
	" @D(no_port)\n"
	"}\n"
	/* A new connection to an address that a task has left. */
	"chain gone {\n"
	" meta l4proto tcp counter name \"drop_unknown_dst\" reject with tcp reset\n"
	" counter name \"drop_unknown_dst\" reject\n"
	"}\n"
	"chain translate {\n"
	" type nat hook prerouting priority dstnat; policy accept;\n"
	" udp dport @P iifname != \"@M*\" return\n"
	" iifname \"@V\" ether daddr != " RULES_ANSWER_MAC " ip daddr != @overlay goto from_node\n"
	" icmp type echo-request iifname \"@M*\" ip daddr @pings @E(echo) dnat to @S\n"
	"@4 meta mark " RULES_MARK_NEW_PORT " ct mark set meta mark meta mark set 0x0\n"
	" iifname \"@M*\" ip daddr vmap @vips\n"
	" meta mark != 0 dnat ip to meta mark . meta l4proto . th dport map @here\n"
	/* The connection may be one of a former holder of the address (address/passing.h). */
	" tcp flags & syn == 0 ip daddr . tcp dport @moving_hostports return\n"
	" ip daddr @addrs dnat ip to meta l4proto . th dport map @hostports\n"
	" meta mark != 0 dnat to meta mark map @live_at\n"
	"}\n"
	"chain unmark {\n"
	" type filter hook prerouting priority -99; policy accept;\n"
	" meta mark & 0xff000000 == 0x6d000000 meta mark set 0x0\n"
	"}\n"
	/*
	 * At priority 10, firewalld drops IPv6 whose source has no route by the link that it came from. Its lookup takes
	 * the mark, which leads to the tunnel. No mark does that for this host's addresses, so they differ meanwhile.
	 */
	"@6chain before_rpfilter {\n"
	"@6 type filter hook prerouting priority 9; policy accept;\n"
	"@6 iifname != \"@V\" return\n"
	"@6 meta mark 0 ip saddr @addrs ip saddr set ip saddr ^ 0:8000:: meta mark set 0x6e000001\n"
	"@6 meta mark 0 meta mark set @B\n"
	"@6}\n"
	"@6chain after_rpfilter {\n"
	"@6 type filter hook prerouting priority 11; policy accept;\n"
	"@6 meta mark 0x6e000001 iifname \"@V\" ip saddr set ip saddr ^ 0:8000:: meta mark set 0x0\n"
	"@6 meta mark @B iifname \"@V\" meta mark set 0x0\n"
	/* This node may have no IPv6 route to a client that came through the tunnel. */
	"@6 ct direction reply ct mark != 0 iifname \"@M*\" iifname != \"@V\" ct mark @by_node meta mark set @B\n"
	"@6}\n"
	"chain translate_here {\n"
	" type nat hook output priority -100; policy accept;\n"
	" udp dport @P return\n"
	" dnat ip to meta mark . meta l4proto . th dport map @here\n"
	" ip daddr @addrs dnat ip to meta l4proto . th dport map @hostports\n"
	" ip daddr 127.0.0.0/8 dnat ip to meta l4proto . th dport map @hostports\n"
	"}\n"
	/* An address of a network that no task has follows the machine's routes. Only answers to clients may. */
	"chain stray {\n"
	" ct original ip daddr @overlay @D(unknown_dst)\n"
	" ct state invalid @D(unknown_dst)\n"
	"}\n"
	"chain shield_out {\n"
	" ct state untracked iifname \"@V\" @L\n"
	" ip daddr @overlay jump stray\n"
	" ct state established,related @L\n"
	" goto shield_tasks\n"
	"}\n"
	/* For packets within the ingress network. The client of a published port may have an address of it too. */
	"chain keep_apart {\n"
	" ct status dnat ct original ip daddr != @overlay return\n"
	"@4 ip daddr . tcp dport @public_ports return\n"
	" @D(isolated)\n"
	"}\n"
	"chain shield_tasks {\n"
	" ip daddr @apart ip saddr != @proxies ip saddr . ip daddr @samenet jump keep_apart\n"
	" ct state untracked iifname \"@V\" @L\n"
	" ct status dnat @L\n"
	" iifname \"@V\" ip saddr . ip daddr @samenet @L\n"
	" iifname \"@V\" @D(unknown_src)\n"
	" iifname \"@M*\" ip daddr @overlay @L\n"
	" iifname \"@M*\" ip saddr @tasks @L\n"
	"@4 iifname \"@M*\" @D(internal)\n"
	/* Programs try IPv4 next. */
	"@6 iifname \"@M*\" counter name \"drop_internal\" reject with icmpv6 no-route\n"
	" ip daddr @overlay @D(isolated)\n"
	"}\n"
	"chain shield {\n"
	" type filter hook forward priority -1; policy accept;\n"
	" ct state established,related oifname \"@M*\" @L\n"
	" oifname \"@M*\" goto shield_tasks\n"
	" iifname \"@M*\" goto shield_out\n"
	" ct state established,related accept\n"
	" ct status dnat accept\n"
	" ip daddr @overlay @D(isolated)\n"
	"}\n"
	/* The task would look for a client with such an address on its own network (ABI_HIDDEN_CLIENT). */
	"chain hide_client {\n"
	" iifname \"@M*\" iifname != \"@V\" return\n"
	" meta iif 0 ip saddr @addrs snat to @S\n"
	"@4 snat to 254.0.0.1\n"
	"@6 snat to 100::fe00:1\n"
	"}\n"
	/* By default, the ports of a task's connections begin at 32768. */
	"@4chain new_port {\n"
	"@4 tcp sport > 32767 snat to ip saddr : 1024-32767\n"
	"@4 meta l4proto tcp snat to ip saddr : 61000-65535\n"
	"@4}\n"
	/* The rest of conntrack is for other services. A connection whose entry was evicted may come back. */
	"chain refuse_busy {\n"
	" tcp flags & syn == 0 return\n"
	" @D(flow_full)\n"
	"}\n"
	/* Only the first packet of a connection gets to a nat chain. */
	"chain leave {\n"
	" type nat hook postrouting priority srcnat; policy accept;\n"
	" meta iif 0 udp dport @P return\n"
	" ip daddr @busy_addrs jump refuse_busy\n"
	" ip protocol udp ct status dnat @T\n"
	" ct status dnat ct original ip daddr @overlay ip daddr @vip_conns @E(vip)\n"
	" ct status dnat ct original ip daddr != @overlay ip daddr @pub_conns @E(flow_new)\n"
	" ct mark != 0 snat to ct mark map @masq_as\n"
	" ct status dnat oifname \"@M*\" ip saddr @overlay ct original ip daddr != @overlay jump hide_client\n"
	" snat to ip saddr . ip daddr map @hairpins\n"
	"@4 ct mark " RULES_MARK_NEW_PORT " ct mark set 0x0 ct status dnat goto new_port\n"
	" ip saddr 127.0.0.0/8 oifname \"@M*\" snat to @S\n"
	" ip saddr 127.0.0.0/8 oifname \"lo\" ct status dnat snat to @S\n"
	" oifname { \"@M*\", \"lo\" } return\n"
	"@6 ip saddr @routed return\n"
	"@4 snat to ip saddr map @snats\n"
	" ip saddr @tasks masquerade\n"
	"}\n"
	"chain published_in {\n"
	" ip daddr @pub_in\n"
	" ip protocol tcp tcp flags rst ip daddr @pub_rst_in\n"
	"}\n"
	"chain to_node {\n"
	" ct status dnat ct direction original ct original ip daddr @addrs goto admit\n"
	/* The tunnel device caches its route only for packets without a mark. A mark with bits of others stays. */
	" meta mark @F meta mark set 0x0\n"
	" meta mark & 0xff000000 == @F ct state untracked meta mark set 0x0\n"
	"}\n"
	"chain answer {\n"
	" type filter hook postrouting priority 300; policy accept;\n"
	"@6 ct direction reply ip daddr " RULES_LOOPBACK6 " ip6 saddr set ::1 ip6 daddr set ::1\n"
	" ct mark != 0 ct direction reply dup to ct mark map @ways_back device \"@V\" drop\n"
	" oifname != \"@M*\" return\n"
	" oifname \"@V\" goto to_node\n"
	" ct status dnat ct direction original ct original ip daddr != @overlay goto published_in\n"
	" ip daddr @net_in\n"
	" ip protocol tcp tcp flags rst ip daddr @net_rst_in\n"
	"}\n"
	/* As with Docker, an internal bridge network reaches the machine at its gateway. */
	"chain from_confined {\n"
	" ct direction reply return\n"
	" icmp type echo-request ct status dnat return\n"
	" ip daddr @pings ip saddr . ip daddr @samenet return\n"
	"@4 @D(internal)\n"
	"@6 counter name \"drop_internal\" reject with icmpv6 no-route\n"
	"}\n"
	"chain to_host {\n"
	" type filter hook input priority 300; policy accept;\n"
	/* The tunnel device listens on all addresses. */
	" ip protocol udp udp dport @P ip saddr @nodes accept\n"
	" udp dport @P @D(unknown_node)\n"
	" iifname \"@M*\" ip saddr @confined jump from_confined\n"
	/* An answer to 127.0.0.1 of another node is for this host once it is translated back. */
	" ct mark != 0 ct direction reply dup to ct mark map @ways_back device \"@V\" drop\n"
	"}\n";

/*
 * Conntrack gives a flow that is under two seconds old the time of an unanswered one, and a rule can change that only at its
 * first packet. The rate keeps such flows to a quarter of conntrack, and to half of it after a burst.
 */
static void put_session_time(struct buf *out, uint32_t conntrack_max)
{
	uint32_t quarter = conntrack_max / 4;

	if (quarter < RULES_SESSION_S) {
		buf_puts(out, "continue");
		return;
	}
	buf_printf(out, "limit rate %u/second burst %u packets ct timeout set \"session\"", quarter / RULES_SESSION_S,
	           quarter);
}

static void put_session_object(struct buf *out)
{
	buf_printf(out, "ct timeout session { protocol udp; policy = { unreplied : %d }; }\n", RULES_SESSION_S);
}

void rules_try_timeouts_text(const char *mark, struct buf *out)
{
	buf_printf(out, "table ip %s_try {\n", mark);
	put_session_object(out);
	buf_puts(out, "chain try {\n ");
	put_session_time(out, RULES_FLOWS_MAX);
	buf_printf(out, "\n}\n}\ndelete table ip %s_try\n", mark);
}

static void put_word(struct buf *out, const struct rules_in *in, char word)
{
	struct ip_addr self = in->six ? rules_node_alias(&in->self, true) : *rules_own(in);
	if (word == 'V')
		buf_puts(out, in->vxlan);
	else if (word == 'M')
		buf_puts(out, in->mark);
	else if (word == 'S')
		buf_puts(out, IP(&self));
	else if (word == 'B')
		buf_printf(out, "0x%08x", RULES_MARK_BACK);
	else if (word == 'K')
		buf_puts(out, RULES_FLOW);
	else if (word == 'A')
		buf_puts(out, RULES_FLOW_ANSWERED);
	else if (word == 'T')
		put_session_time(out, in->conntrack_max);
	else if (word == 'Q')
		buf_puts(out, RULES_FLOW_QUOTED);
	else if (word == 'F')
		buf_printf(out, "0x%08x", DP_FORWARD_MARK);
	else if (word == 'L')
		buf_printf(out, "meta mark set meta mark & 0x%08x | 0x%08x accept", ~DP_FORWARD_MASK, DP_FORWARD_MARK);
	else
		buf_printf(out, "%u", in->vxlan_port);
}

/* Writes the counter for "(id)" at p; returns the end of that. */
static const char *put_counted(struct buf *out, char word, const char *p)
{
	int n = (int)strcspn(p + 1, ")");
	buf_printf(out, "counter name \"%s%.*s\"%s", word == 'D' ? RULES_DROP : RULES_EVENT, n, p + 1,
	           word == 'D' ? " drop" : "");
	return p + 1 + n;
}

/* nft 1.0.6 can set DSCP only to a constant, and has to read our rules from a saved ruleset. */
static void put_dscp_rules(struct buf *out, bool inner6)
{
	for (unsigned dscp = 1; dscp < 64; dscp++)
		buf_printf(out, " @nh,400,16 & 0x%x == 0x%x ip dscp set %u return\n", inner6 ? 0xffc0u : 0xf0fcu,
		           inner6 ? 0x6000 | dscp << 6 : 0x4000 | dscp << 2, dscp);
}

/* The chains of table ip or ip6, with placeholders. */
static char *base_of(bool six)
{
	struct buf out = { 0 };
	for (const char *p = base; *p;) {
		size_t n = strcspn(p, "\n") + 1, one = *p == '@' ? 2 : 0;
		if (one && p[1] == '*')
			put_dscp_rules(&out, p[2] == '6');
		else if (!one || p[1] == (six ? '6' : '4'))
			buf_put(&out, p + one, n - one);
		p += n;
	}
	return buf_take_str(&out);
}

static void put_base(struct buf *out, const struct rules_in *in)
{
	CLEAN_FREE char *text = base_of(in->six);
	for (const char *p = text; *p; p++) {
		char word = *p == '@' ? p[1] : '\0';
		if (word && strchr("VMSPKATQFLB", word)) {
			put_word(out, in, word);
			p++;
		} else if (word && strchr("DE", word)) {
			p = put_counted(out, word, p + 2);
		} else {
			buf_put(out, p, 1);
		}
	}
}

/* A busy service is found within two seconds, and may use the reserve until then. */
static uint32_t reserve_size(uint32_t flows)
{
	return flows / 4 > RULES_FLOWS_MAX ? flows / 4 : RULES_FLOWS_MAX;
}

static void put_sets(struct buf *out, const struct rules_in *in)
{
	uint32_t flows = in->flows_max ? in->flows_max : RULES_FLOWS_MAX;
	for (size_t i = 0; i < ARRAY_SIZE(sets); i++) {
		buf_printf(out, "%s { %s; ", sets[i].name, sets[i].type);
		if (sets[i].kind == REMEMBERED)
			buf_printf(out, "size %u; ", flows);
		if (sets[i].kind == RESERVE)
			buf_printf(out, "size %u; ", reserve_size(flows));
		buf_puts(out, "}\n");
	}
}

void rules_base_text(const struct rules_in *in, struct buf *out)
{
	struct buf text = { 0 };
	put_sets(&text, in);
	for (size_t i = 0; i < ARRAY_SIZE(fixed) - !in->six; i++)
		buf_printf(&text, "counter %s { }\n", fixed[i][0]);
	if (in->conntrack_max)
		put_session_object(&text);
	put_base(&text, in);
	buf_printf(out, "table %s {\n", rules_table(in->mark, in->six).s);
	if (in->six)
		rules_six_text(buf_str(&text), out);
	else
		buf_puts(out, buf_str(&text));
	buf_puts(out, "}\n");
	buf_fini(&text);
}

const char *rules_listed(size_t i)
{
	for (size_t k = 0; k < ARRAY_SIZE(sets); k++)
		if (sets[k].kind == WANTED && i-- == 0)
			return sets[k].name;
	return NULL;
}

size_t rules_found_in(const struct nft_found *found, const char *chain)
{
	const size_t *n = map_get(&found->rules, chain);
	return n ? *n : 0;
}

bool rules_base_has_chain(const char *name)
{
	CLEAN_FREE char *head = xasprintf("chain %s {\n", name);
	return strstr(base, head);
}

/* Has every chain with a hook, and what they jump to, as many rules as it should? Somebody may have removed some. */
bool rules_base_is_whole(bool six, const struct nft_found *found)
{
	size_t n = 0;
	CLEAN_FREE char *chain = NULL;
	CLEAN_FREE char *text = base_of(six);
	for (const char *p = text; *p; p += strcspn(p, "\n") + 1) {
		if (strncmp(p, "chain ", 6) == 0) {
			free(chain);
			chain = xstrndup(p + 6, strcspn(p + 6, " "));
			n = 0;
		} else if (*p == '}') {
			if (!map_has(&found->chains, chain) || rules_found_in(found, chain) != n)
				return false;
		} else {
			n += strncmp(p, " type ", 6) != 0;
		}
	}
	return true;
}
