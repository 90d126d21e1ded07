/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/messages.h"

#include "base/core/mem.h"
#include "base/net/ip_addr.h"
#include "control/model/json.h"

#define REPORT_BYTES_MAX 8192

static const char *const ways[BENCH_WAY_MAX] = { "", "link", "shortcut", "tunnel", "device" };
static const struct sch_enum way_names = { ways, BENCH_WAY_MAX };
static const char *const translations[BENCH_TRANSLATION_MAX] = { "", "connect", "packets" };
static const struct sch_enum translation_names = { translations, BENCH_TRANSLATION_MAX };

#define T bench_order
SCHEMA(SF(1, BOOL, "Sends", sends, 0), SF(2, ID, "Peer", peer, 0), SF(3, STR, "PeerAddr", peer_addr, 0),
       SF(4, STR, "Subnet", subnet, 0), SF(5, U32, "Port", port, 0), SF(6, STR, "Token", token, 0),
       SF(7, BOOL, "SkipsBare", skips_bare, 0));
#undef T

#define T bench_side
SCHEMA(SF(1, ID, "NodeID", node, SCH_ALWAYS), SF(2, STR, "Hostname", hostname, SCH_ALWAYS),
       SF(3, STR, "Driver", driver, SCH_ALWAYS), SF(4, STR, "Link", link, SCH_ALWAYS), SF(5, U32, "MTU", mtu, SCH_ALWAYS),
       SF(6, U32, "LeastMTU", least_mtu, SCH_ALWAYS), SF(7, BOOL, "SegmentsTCP", segments_tcp, SCH_ALWAYS),
       SF(8, BOOL, "SegmentsTunnels", segments_tunnels, SCH_ALWAYS), SF(9, BOOL, "Merges", merges, SCH_ALWAYS),
       SF(10, BOOL, "IgnoresUDPPorts", ignores_udp_ports, SCH_ALWAYS), SF(11, U32, "Queues", queues, SCH_ALWAYS),
       SF(12, BOOL, "Relayed", relayed, SCH_ALWAYS), SF(13, STR, "BulkTCP", bulk_tcp, SCH_ALWAYS),
       SF(14, STR, "FastPath", fast_path, SCH_ALWAYS),
       SF(15, BOOL, "CannotSegmentTCP", cannot_segment_tcp, SCH_INTERNAL),
       SF(16, BOOL, "CannotSegmentTunnels", cannot_segment_tunnels, SCH_INTERNAL),
       SF(17, BOOL, "CannotMerge", cannot_merge, SCH_INTERNAL), SF(18, BOOL, "BehindNAT", behind_nat, SCH_INTERNAL));
#undef T

#define T bench_path
SCHEMA(SF(1, OPT_U64, "RoundTripNanoseconds", figures[BENCH_ROUND_TRIP], 0),
       SF(2, OPT_U64, "ConnectionsPerSecond", figures[BENCH_CONNECTIONS], 0),
       SF(3, OPT_U64, "OneStreamBitsPerSecond", figures[BENCH_ONE_STREAM], 0),
       SF(4, OPT_U64, "FourStreamsBitsPerSecond", figures[BENCH_FOUR_STREAMS], 0),
       SF_ENUM(5, "Way", way, &way_names, 0), SF_ENUM(6, "Translation", translation, &translation_names, 0),
       SF(7, U32, "Errno", error, SCH_INTERNAL), SF(8, STR, "WayText", way_text, 0), SF(9, STR, "Error", error_text, 0));
#undef T

#define T bench_report
SCHEMA(SF_OBJ(1, "Side", side, bench_side, 0), SF(2, U32, "Step", step, 0),
       SF_OBJ(3, "Bare", paths[BENCH_BARE], bench_path, 0),
       SF_OBJ(4, "Overlay", paths[BENCH_OVERLAY], bench_path, 0),
       SF_OBJ(5, "VirtualIP", paths[BENCH_VIRTUAL_IP], bench_path, 0));
#undef T

#define T bench_cause
static SCHEMA(SF(1, STR, "Code", code, SCH_ALWAYS), SF(2, STR, "Text", text, SCH_ALWAYS),
              SF(3, STR, "Mend", mend, SCH_ALWAYS));
#undef T

#define T bench_result
SCHEMA(SF_OBJ(1, "From", from, bench_side, SCH_ALWAYS), SF_OBJ(2, "To", to, bench_side, SCH_ALWAYS),
       SF(3, U32, "Port", port, SCH_ALWAYS), SF_OBJ(4, "Bare", paths[BENCH_BARE], bench_path, SCH_ALWAYS),
       SF_OBJ(5, "Overlay", paths[BENCH_OVERLAY], bench_path, SCH_ALWAYS),
       SF_OBJ(6, "VirtualIP", paths[BENCH_VIRTUAL_IP], bench_path, SCH_ALWAYS),
       SF(7, BOOL, "Gap", gap, SCH_ALWAYS), SF_LIST(8, "Causes", causes, bench_cause, SCH_ALWAYS));
#undef T

static bool is_subnet(const char *text)
{
	struct ip_addr ip;
	return text && !ip_addr_parse(text, &ip, NULL) && ip_addr_is_v4(&ip) &&
	       ip.b[15] % (1 << (32 - BENCH_PREFIX)) == 0;
}

int bench_order_parse(const char *json, struct bench_order *out, struct mesh_err *err)
{
	struct ip_addr peer;
	int rc = md_json_decode(&bench_order_schema, out, json, strlen(json), NULL, err);
	if (rc)
		return rc;

	bool has_peer = mesh_id_valid(out->peer.s) && out->peer_addr && !ip_addr_parse(out->peer_addr, &peer, NULL);
	bool has_port = out->port >= BENCH_PORT_MIN && out->port <= UINT16_MAX;
	bool has_token = out->token && strlen(out->token) == BENCH_TOKEN_BYTES;
	if (!has_peer || !has_port || !has_token || !is_subnet(out->subnet))
		return mesh_fail(err, MESH_E_INVALID, "the manager's order is not valid");
	return 0;
}

static bool path_is_valid(const struct bench_path *p)
{
	for (int m = 0; m < BENCH_MEASURE_MAX; m++)
		if (p->figures[m].v > BENCH_VALUE_MAX)
			return false;
	return (unsigned)p->way < BENCH_WAY_MAX && (unsigned)p->translation < BENCH_TRANSLATION_MAX &&
	       p->error <= BENCH_ERRNO_MAX;
}

int bench_report_decode(const void *p, size_t n, struct bench_report *out)
{
	if (n > REPORT_BYTES_MAX || sch_decode(&bench_report_schema, out, p, n) || out->step > BENCH_STEPS)
		return MESH_E_CORRUPT;
	for (int i = 0; i < BENCH_PATH_MAX; i++)
		if (!path_is_valid(&out->paths[i]))
			return MESH_E_CORRUPT;
	return 0;
}
