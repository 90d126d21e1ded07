/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The static binary mesh-shim is several programs, chosen by argv[0]. mesh-registry is a binary of its own. */
#include <string.h>

#include "base/os/confine.h"
#include "base/os/confined.h"
#include "control/features/bench/helpers/bench.h"
#if __has_include("control/features/door/helpers/supervisor/door.h")
#include "control/features/door/helpers/acme/acme.h"
#include "control/features/door/helpers/supervisor/door.h"
#include "control/features/door/helpers/webhooks/webhooks.h"
#endif
#include "control/features/volumes/helpers/fence.h"
#include "control/features/volumes/helpers/program.h"
#include "control/helpers/build/build.h"
#include "control/helpers/files/files.h"
#include "control/helpers/httpd/metrics.h"
#include "control/helpers/init/init.h"
#include "control/helpers/layer/layer.h"
#include "control/helpers/proxy/proxy.h"
#include "control/helpers/shared/fence.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/shim/shim.h"
#include "control/helpers/socket/keep.h"
#include "control/helpers/wireguard/keeper.h"
#include "control/helpers/wireguard/launcher.h"
#include "dataplane/parts/dns/resolver/main.h"
#include "dataplane/state/proxy_fds.h"
#include "dataplane/parts/dns/opener/main.h"

/* The root of mesh-tls, which has /dev/urandom, takes all steps of an empty one. */
static int probe_main(void)
{
	uint8_t left_out = jail_probe() ? 0 : CONFINE_FOLDER;
	left_out |=
		(uint8_t)confine(&(struct confine){ .name = CONFINED_PROBE, .user = CONFINE_FILES, .random = true });
	return channel_send(CHANNEL_FD, &left_out, 1, NULL, 0) != 0;
}

int main(int argc, char **argv)
{
	const char *base = strrchr(argv[0], '/');
	base = base ? base + 1 : argv[0];
	if (argc > 1 && !strcmp(base, "docker-init"))
		return init_main(argv + 1);
	if (!strcmp(base, CONFINED_PROBE))
		return probe_main();
	if (!strcmp(base, "mesh-files"))
		return files_main(argc, argv);
	if (!strcmp(base, "mesh-layer"))
		return layer_main(argc, argv);
	if (!strcmp(base, BUILD_PROGRAM))
		return build_main(argc, argv);
	if (!strcmp(base, VOLUME_PROGRAM))
		return volume_main(argc, argv);
	if (argc == 2 && !strcmp(base, FENCE_PROGRAM))
		return fence_main(argv[1]);
	if (argc == 2 && !strcmp(base, "mesh-socket"))
		return keep_main(argv[1]);
	if (!strcmp(base, DNS_PROGRAM))
		return dns_resolver_main();
	if (!strcmp(base, DNS_OPENER_PROGRAM))
		return dns_opener_main();
	if (!strcmp(base, WG_GO_PROGRAM))
		return wireguard_launcher_main();
	if (!strcmp(base, KEEPER_PROGRAM))
		return keeper_main();
	if (argc == 2 && !strcmp(base, PROXY_PROGRAM))
		return proxy_main(argv[1]);
	if (!strcmp(base, METRICS_PROGRAM))
		return metrics_main();
	if (!strcmp(base, BENCH_PROGRAM))
		return bench_main();
#ifdef DOOR_PROGRAM
	if (!strcmp(base, WEBHOOKS_PROGRAM))
		return webhooks_main();
	if (!strcmp(base, ACME_PROGRAM))
		return acme_main(argc, argv);
	if (!strcmp(base, DOOR_PROGRAM))
		return door_main(argc, argv);
#endif
	return shim_main();
}
