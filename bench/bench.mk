# SPDX-License-Identifier: GPL-2.0-or-later
# The benchmarks. Each prints a table with its peers, and writes JSON.

# bench-X installs the peers; run-bench-X leaves out those that are missing. tests/netns/harness/test_benchmarks.py runs each for a moment.
# RESULTS is the directory for the JSON, ARGS has options for a benchmark that is written in C.
RESULTS ?= $(B)
BENCH_SRC := $(wildcard bench/*.c)
BENCHES := $(patsubst bench/%.c,$(B)/bench/%,$(BENCH_SRC))
$(call obj,$(BENCH_SRC)): | $(SKELS)
$(BENCHES): $(B)/%: $(B)/obj/%.o $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)
# A data plane starts its resolver from it.
$(BENCHES) $(B)/bench/path: | $(B)/mesh-shim
.PHONY: benchmarks
benchmarks: $(BENCHES) $(B)/bench/packet $(B)/bench/path $(B)/bench/echo-server
run-check-wide: benchmarks

$(B)/bpf/wrap.bpf.o $(B)/bpf/peer.bpf.o: $(B)/bpf/%.bpf.o: bench/bpf/%.bpf.c $(wildcard bench/bpf/*.h)
	@echo "  BPF   $<"; mkdir -p $(@D)
	$(Q)$(CLANG) $(BPF_FLAGS) -c -o $@ $<
$(B)/gen/wrap.skel.h $(B)/gen/peer.skel.h: $(B)/gen/%.skel.h: $(B)/bpf/%.bpf.o
	@mkdir -p $(@D)
	$(Q)bpftool gen skeleton $< name $*_bpf > $@.tmp && mv $@.tmp $@
PACKET_OBJ := $(call obj,$(wildcard bench/packet/*.c))
$(PACKET_OBJ): | $(SKELS) $(B)/gen/peer.skel.h
$(PACKET_OBJ) $(B)/obj/bench/scale.o: | $(B)/gen/wrap.skel.h
$(B)/bench/packet: $(PACKET_OBJ) $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(PACKET_OBJ) -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)

.PHONY: bench-packet
bench-packet: deps ## what a packet costs in each BPF program, beside a balancer of Katran's structure in the same run
	$(THEN) run-bench-packet
run-bench-packet: $(B)/bench/packet
	$(Q)$(B)/bench/packet -o $(RESULTS)/bench-packet.json $(ARGS)

PATH_OBJ := $(call obj,$(wildcard bench/path/*.c))
$(PATH_OBJ): | $(SKELS)
$(B)/bench/path: $(PATH_OBJ) $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(PATH_OBJ) -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)
.PHONY: bench-path bench-peers
bench-path: deps bench-peers ## CPU an operation: mesh, VIP, overlay beside routing, nft, iptables, HAProxy, VXLAN, Swarm's chain
	$(THEN) run-bench-path
run-bench-path: $(B)/bench/path
	$(Q)$(B)/bench/path -o $(RESULTS)/bench-path.json $(ARGS)
# Only what benchmarks compare with; nothing of meshd needs it.
bench-peers: deps
	$(Q)tests/deps.sh only haproxy dnsmasq-base unbound nsd knot dnsperf ipvsadm wireguard-tools

# The server of the demo image, for paths that end at no task.
$(B)/bench/echo-server: tests/images/echo.c
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(STANDARD) -O2 -Wall -o $@ $<
.PHONY: bench-through
bench-through: deps ## CPU time through real daemons and tasks, beside routing and a model of Swarm (ROUNDS=200)
	$(THEN) run-bench-through
run-bench-through: all images $(B)/bench/echo-server $(B)/bench/slices
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/through.py

.PHONY: bench-stream
bench-stream: deps ## Gbit/s of one stream and p99 of a request through real daemons, beside a bare link, routing and a model of Swarm (ROUNDS=30)
	$(THEN) run-bench-stream
run-bench-stream: all images $(B)/bench/stream_ends
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/stream.py

.PHONY: bench-capacity
bench-capacity: deps ## a million connections through a published port, beside conntrack's DNAT: memory, CPU and losses (FLOWS=1000000)
	$(THEN) run-bench-capacity
run-bench-capacity: all images $(B)/next/meshd $(B)/bench/echo-server $(B)/bench/flows
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/capacity.py

# VM_ROUNDS=3 is the default: background work may fall into one round. VM_WORD="..." picks paths of the single guest,
# VM_WORD=virtio the two guests, and VM_WORD=daemons runs the connections of bench-through instead.
.PHONY: bench-vm
bench-vm: deps vm-deps bench-peers ## instructions an operation on Debian's stock kernel, beside real IPVS, Swarm's chain, WireGuard and ESP; a byte over virtio-net
	$(THEN) run-bench-vm
run-bench-vm: all images $(B)/bench/path $(B)/bench/slices
	$(Q)[ "$${VM_WORD:-virtio}$$VM_OURS$$VM_PROFILE" != virtio ] || MESH_BUILD=$(B) /usr/bin/python3 -B bench/virtio.py
	$(Q)[ "$$VM_WORD" = virtio ] || tests/vm/boot.sh -i $(B) bench/$(if $(filter daemons,$(VM_WORD)),through,vm).sh 3600; rc=$$?; [ $$rc = 77 ] && exit 0; exit $$rc

.PHONY: bench-maglev
bench-maglev: deps ## balance and disruption of the tables, beside the paper's and rendezvous hashing
	$(THEN) run-bench-maglev
run-bench-maglev: $(B)/bench/maglev
	$(Q)$(B)/bench/maglev -o $(RESULTS)/bench-maglev.json $(ARGS)

.PHONY: bench-dns
bench-dns: deps bench-peers ## the resolver of tasks beside dnsmasq, unbound, NSD and Knot
	$(THEN) run-bench-dns
run-bench-dns: all images $(B)/bench/dns $(B)/next/meshd
	$(Q)MESH_BUILD=$(B) RESULTS=$(RESULTS) /usr/bin/python3 -B bench/names.py $(ARGS)

.PHONY: bench-scale
bench-scale: deps bench-peers ## programming services from nothing and one change, beside nft and iptables; the memory of a small node
	$(THEN) run-bench-scale
run-bench-scale: all images $(B)/bench/scale
	$(Q)$(B)/bench/scale -o $(RESULTS)/bench-scale.json $(ARGS)
	$(Q)MESH_BUILD=$(B) RESULTS=$(RESULTS) /usr/bin/python3 -B bench/memory.py

.PHONY: bench-silence
bench-silence: deps ## until new flows avoid a node that is cut off, and the CPU that probes of 1000 nodes take
	$(THEN) run-bench-silence
run-bench-silence: all images $(B)/bench/probes
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/silence.py

.PHONY: bench-bandwidth
bench-bandwidth: deps ## how close a connection comes to a task's bandwidth limit (MBITS="50 200")
	$(THEN) run-bench-bandwidth
run-bench-bandwidth: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/bandwidth.py

.PHONY: bench-vpn
bench-vpn: deps ## one stream of a peer of the VPN, beside plain WireGuard to a server on that node (ROUNDS=9 PLANES="ebpf nft")
	$(THEN) run-bench-vpn
run-bench-vpn: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/peer_stream.py

.PHONY: bench-balance
bench-balance: deps vm-deps bench-peers ## pools, and a task that is slow, refuses or hangs, beside HAProxy's leastconn; in the guest beside IPVS
	$(THEN) run-bench-balance
	$(Q)tests/vm/boot.sh $(B) bench/balance.sh 1800; rc=$$?; [ $$rc = 77 ] && exit 0; exit $$rc
run-bench-balance: all images $(B)/bench/loadgen
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/balance.py

.PHONY: bench-address
bench-address: deps ## how long an address of the cluster is silent when its node dies or stops, beside keepalived (ROUNDS=5)
	$(Q)tests/deps.sh only keepalived
	$(THEN) run-bench-address
run-bench-address: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/address.py

# Traefik comes from conda-forge with the programs of check-clients, unless TRAEFIK names another.
TRAEFIK ?= $(or $(wildcard $(abspath $(CLIENTS))/bin/traefik),traefik)
.PHONY: bench-door
bench-door: deps ## the front door beside Traefik and Caddy: CPU a request, a new task's first request, failed requests, 1000 names
	$(Q)tests/deps.sh only caddy nghttp2-client
	$(Q)! command -v micromamba >/dev/null || tests/clients/install.sh $(abspath $(CLIENTS))
	$(THEN) run-bench-door
run-bench-door: all images
	$(Q)MESH_BUILD=$(B) TRAEFIK=$(TRAEFIK) /usr/bin/python3 -B bench/door.py

.PHONY: bench-inner
bench-inner: deps vm-deps ## gRPC between tasks beside the plain virtual IP, sidecars and Traefik; other connections beside another build (OTHER=path/to/build)
	$(Q)! command -v micromamba >/dev/null || tests/clients/install.sh $(abspath $(CLIENTS))
	$(THEN) run-bench-inner
run-bench-inner: all images
	$(Q)MESH_BUILD=$(B) TRAEFIK=$(TRAEFIK) /usr/bin/python3 -B bench/inner.py

.PHONY: bench-uneven
bench-uneven: deps ## requests by load to slow tasks and untidy programs, beside round robin and another build (OTHER=path/to/build)
	$(THEN) run-bench-uneven
run-bench-uneven: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/uneven.py

.PHONY: bench-postgres
bench-postgres: deps ## from Patroni's promotion to the first write, beside HAProxy's check; the pauses of an update (ROUNDS=20)
	$(Q)tests/deps.sh only postgresql patroni python3-etcd etcd-server etcd-client
	$(THEN) run-bench-postgres
run-bench-postgres: all
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/postgres.py

.PHONY: bench-convergence
bench-convergence: deps ## a task dies, starts, drains: until the last of 3 nodes, of 200 simulated ones, has it in force
	$(THEN) run-bench-convergence
run-bench-convergence: all images $(B)/bench/agents $(B)/bench/inforce
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/convergence.py

# WORD="writes failover snapshots" picks; LONG=1 kills the leader thirty times instead of five.
.PHONY: bench-store
bench-store: deps ## writes to the cluster's store beside etcd, and how long none succeeds when the leader goes
	$(Q)tests/deps.sh only etcd-server
	$(THEN) run-bench-store
run-bench-store: all images $(B)/bench/writes
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/store.py $(WORD)

.PHONY: bench-images
bench-images: deps ## load, pull, start and disk of an image beside podman, warm and cold (ROUNDS=5)
	$(Q)tests/deps.sh only podman runc
	$(THEN) run-bench-images
run-bench-images: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/images.py

.PHONY: bench-release
bench-release: deps ## a stack of SERVICES (100) services is created and updated, and the wait for a change that starts no task, beside docker's client (ROUNDS=5)
	$(THEN) run-bench-release
run-bench-release: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/release.py

.PHONY: bench-waits
bench-waits: deps ## stats, logs, volumes, many mounts and updates at a usual size and at ten times that, beside docker's client (ROUNDS=3 WORD="logs files")
	$(THEN) run-bench-waits
run-bench-waits: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/waits.py $(WORD)

.PHONY: bench-builds
bench-builds: deps bench-peers ## DNS, writes, an image between nodes and memory, beside another build (OTHER=path/to/build ROUNDS=5)
	$(THEN) run-bench-builds
run-bench-builds: all images $(B)/bench/writes
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/builds.py

.PHONY: bench-tls
bench-tls: deps ## CPU and memory of connections to the API over TLS, and a burst, beside another build (OTHER=path/to/build ROUNDS=5)
	$(THEN) run-bench-tls
run-bench-tls: all
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/tls.py

.PHONY: bench-host-rules
bench-host-rules: deps ## connections and DNS questions with and without a rule for a host name, beside another build (OTHER=path/to/build ROUNDS=2000)
	$(THEN) run-bench-host-rules
run-bench-host-rules: all images $(B)/bench/slices $(B)/bench/questions
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/host_rules.py

.PHONY: bench-scheduler bench-tasks bench-update bench-replace bench-autoscale bench-wake
bench-scheduler: deps ## placements a second at 1 000 and 5 000 simulated nodes
	$(THEN) run-bench-scheduler
run-bench-scheduler: $(B)/bench/scheduler
	$(Q)$(B)/bench/scheduler -o $(RESULTS)/bench-scheduler.json $(ARGS)
bench-tasks: deps ## life of tasks: create, kill, cut; memory; creations a second
	$(THEN) run-bench-tasks
run-bench-tasks: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/tasks.py
bench-update: deps ## an open loop of requests while services change: what fails, how late (WORD="..." picks)
	$(THEN) run-bench-update
run-bench-update: all images $(B)/bench/loadgen
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/update.py $(WORD)
bench-replace: deps ## TASKS (300) tasks come up, are replaced and go; a service beside them
	$(THEN) run-bench-replace
run-bench-replace: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/replace.py

# The load of a tutorial takes 15 minutes; CLIENTS=100 SECONDS=30 DOWN=10s is a short one.
bench-autoscale: deps ## how tasks and machines follow 500 clients, and go down again
	$(THEN) run-bench-autoscale
run-bench-autoscale: all images $(B)/bench/loadgen
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/autoscale.py
bench-wake: deps ## the first byte of a service that sleeps, beside systemd's socket activation
	$(THEN) run-bench-wake
run-bench-wake: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/wake.py

.PHONY: bench-push run-bench-push
bench-push: deps ## from the webhook of a push to the first new task
	$(THEN) run-bench-push
run-bench-push: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/push.py
.PHONY: bench-watch run-bench-watch
bench-watch: deps ## the CPU that swarm update --notify adds to three nodes with 200 services
	$(THEN) run-bench-watch
run-bench-watch: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/watch.py

.PHONY: bench-volumes
bench-volumes: deps ## PostgreSQL moves to another node under writes, beside rsync by hand (MB=1000 ROUNDS=3)
	$(Q)tests/deps.sh only postgresql rsync
	$(THEN) run-bench-volumes
run-bench-volumes: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/volumes.py

.PHONY: bench-backup
bench-backup: deps ## three nights of the cluster's backups and the daemons' memory, beside restic by hand (MB=200, and ten times that)
	$(THEN) run-bench-backup
run-bench-backup: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/backup.py

.PHONY: bench-transfer
bench-transfer: deps ## one large file in a first backup and in a move, beside restic and rsync by hand (MB=2000 ROUNDS=3 WORD="backup move")
	$(Q)tests/deps.sh only rsync
	$(THEN) run-bench-transfer
run-bench-transfer: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/transfer.py

# These are the benchmarks of docs/performance.md, each with the variables that its figures are measured with.
ONLY ?= packet through stream capacity store update tasks wake release address dns
FIGURES_packet  := ARGS='-r 11 -n 131072'
FIGURES_store   := WORD='writes failover' ROUNDS=3 MS=1000 OUTAGES=3
FIGURES_update  := WORD="exit 'exit, listens after 2 s' 'first, delay 0'"
FIGURES_wake    := ROUNDS=15
FIGURES_address := ROUNDS=3 EVENTS=dies PLANES=ebpf
.PHONY: figures
figures: deps ## 19 minutes: measure and write the figures of docs/performance.md and the README (ONLY="store wake": measure only those)
	$(Q)tests/deps.sh only etcd-server keepalived systemd unbound knot
	$(THEN) all images $(addprefix $(B)/bench/,echo-server flows loadgen packet slices stream_ends writes)
	+$(Q)failed=; $(foreach x,$(ONLY),began=$$(date +%s); \
	  $(MAKE) --no-print-directory run-bench-$(x) RESULTS=bench/results $(FIGURES_$(x)) || failed="$$failed $(x)"; \
	  echo "bench-$(x) took $$(($$(date +%s) - began)) s";) \
	  /usr/bin/python3 -B bench/page/write.py && { [ -z "$$failed" ] || { echo "these have failed:$$failed"; exit 1; }; }
