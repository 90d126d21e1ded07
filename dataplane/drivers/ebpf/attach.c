// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Attaching: links pinned below link_dir, of tcx where the kernel has it (6.6) and of XDP; else, and for task
 *            interfaces, a direct-action filter on clsact with a handle of ours. Either way a second attach swaps the
 *            program atomically.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_link.h>
#include <linux/pkt_cls.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dataplane/drivers/ebpf/chain.h"
#include "dataplane/drivers/ebpf/internal.h"

static const char *const prog_names[PROG_MAX] = { "uplink",    "lo",  "vxlan",    "task",
	                                          "wireguard", "xdp", "to_vxlan", "to_wireguard" };

static bool is_egress(enum ebpf_prog p)
{
	return p == PROG_LO || p == PROG_TO_VXLAN || p == PROG_TO_WIREGUARD;
}

static char *link_path(const struct ebpf *e, enum ebpf_prog p, unsigned ifindex)
{
	return xasprintf("%s/%s_%u", e->link_dir, prog_names[p], ifindex);
}

/* The device of a tcx or XDP link; 0 when it is gone. Both kinds have the ifindex at the same place. */
static unsigned link_ifindex(int fd)
{
	struct bpf_link_info info = {};
	uint32_t len = sizeof(info);

	return bpf_obj_get_info_by_fd(fd, &info, &len) ? 0 : info.xdp.ifindex;
}

static int create_link(const struct ebpf *e, enum ebpf_prog p, unsigned ifindex)
{
	LIBBPF_OPTS(bpf_link_create_opts, native, .flags = XDP_FLAGS_DRV_MODE);
	LIBBPF_OPTS(bpf_link_create_opts, first, .flags = TCX_BEFORE);

	if (p == PROG_XDP)
		return bpf_link_create(e->prog_fd[p], (int)ifindex, BPF_XDP, &native);
	return bpf_link_create(e->prog_fd[p], (int)ifindex, is_egress(p) ? TCX_EGRESS : TCX_INGRESS, &first);
}

static int attach_link(struct ebpf *e, enum ebpf_prog p, unsigned ifindex)
{
	CLEAN_FREE char *path = link_path(e, p, ifindex);
	CLEAN_CLOSE int fd = bpf_obj_get(path);

	if (fd >= 0) {
		if (link_ifindex(fd) == ifindex && bpf_link_update(fd, e->prog_fd[p], NULL) == 0)
			return 0;
		unlink(path);
		close(TAKE_FD(fd));
	}
	fd = create_link(e, p, ifindex);
	if (fd < 0)
		return -errno;
	return bpf_obj_pin(fd, path) ? -errno : 0;
}

/* libbpf refuses options whose padding is not zero. LIBBPF_OPTS clears it; an initialiser or a copy need not. */
#define TC_HOOK(name, p, device)                                                                                       \
	LIBBPF_OPTS(bpf_tc_hook, name, .ifindex = (int)(device),                                                       \
	            .attach_point = is_egress(p) ? BPF_TC_EGRESS : BPF_TC_INGRESS)

/* Only on an uplink can our filter have moved, see move_filter(). */
static uint32_t filter_priority(enum ebpf_prog p, unsigned ifindex)
{
	CLEAN_VEC struct tc_filters all = { 0 };

	if (p != PROG_UPLINK || filters_read_ingress(ifindex, &all))
		return FILTER_PRIORITY;
	VEC_EACH(&all, const struct tc_filter, f)
		if (chain_is_ours(f))
			return f->priority;
	return FILTER_PRIORITY;
}

static int set_filter(struct ebpf *e, enum ebpf_prog p, unsigned ifindex, uint32_t priority)
{
	TC_HOOK(hook, p, ifindex);
	LIBBPF_OPTS(bpf_tc_opts, opts, .prog_fd = e->prog_fd[p], .flags = BPF_TC_F_REPLACE, .handle = FILTER_HANDLE,
	            .priority = priority);
	int rc = bpf_tc_hook_create(&hook);

	if (rc && rc != -EEXIST)
		return rc;
	return bpf_tc_attach(&hook, &opts);
}

static int attach_clsact(struct ebpf *e, enum ebpf_prog p, unsigned ifindex)
{
	return set_filter(e, p, ifindex, filter_priority(p, ifindex));
}

/* The id of the program in our filter on p's side of the device; 0 if there is none. */
static uint32_t filter_program(enum ebpf_prog p, unsigned ifindex)
{
	TC_HOOK(hook, p, ifindex);
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = FILTER_HANDLE, .priority = filter_priority(p, ifindex));

	return bpf_tc_query(&hook, &opts) ? 0 : opts.prog_id;
}

static void remove_filter(enum ebpf_prog p, unsigned ifindex, uint32_t priority)
{
	TC_HOOK(hook, p, ifindex);
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = FILTER_HANDLE, .priority = priority);

	/* Fails when there is none, which is what we want. */
	(void)bpf_tc_detach(&hook, &opts);
}

static void detach_clsact(enum ebpf_prog p, unsigned ifindex)
{
	remove_filter(p, ifindex, filter_priority(p, ifindex));
}

static struct attachment *attachment_of(struct ebpf *e, enum ebpf_prog p, unsigned ifindex)
{
	for (size_t i = 0; i < e->attached.len; i++)
		if (e->attached.data[i].prog == p && e->attached.data[i].ifindex == ifindex)
			return &e->attached.data[i];
	return NULL;
}

/*
 * A tcx link waits for an RCU grace period when it is made and when it goes: 15 ms each, against 1.5 ms for a filter.
 * Task interfaces come and go by the dozen and live on devices of ours, so they take the filter. So do the programs at
 * the egress of our tunnel devices, for the sake of a quick start.
 */
static bool by_link(const struct ebpf *e, enum ebpf_prog p)
{
	return p == PROG_XDP || (e->use_tcx && p != PROG_TASK && p != PROG_TO_VXLAN && p != PROG_TO_WIREGUARD);
}

bool ebpf_has_tcx(const struct ebpf *e)
{
	return e->use_tcx;
}

int ebpf_attach_prog(struct ebpf *e, enum ebpf_prog p, unsigned ifindex, struct mesh_err *err)
{
	struct attachment *a = attachment_of(e, p, ifindex);
	int rc = -EINVAL;

	if (a && a->pass == e->pass)
		return 0;
	if (by_link(e, p)) {
		rc = attach_link(e, p, ifindex);
		if (rc == -EINVAL && p != PROG_XDP)
			e->use_tcx = false;
	}
	if (!by_link(e, p))
		rc = attach_clsact(e, p, ifindex);
	if (rc)
		return mesh_fail(err, rc, "attaching the %s program to device %u", prog_names[p], ifindex);
	if (a) {
		a->pass = e->pass;
	} else {
		struct attachment n = { .pass = e->pass, .ifindex = ifindex, .prog = p };
		vec_push(&e->attached, n);
	}
	return 0;
}

void ebpf_detach_prog(struct ebpf *e, enum ebpf_prog p, unsigned ifindex)
{
	CLEAN_FREE char *path = link_path(e, p, ifindex);
	struct attachment *a = attachment_of(e, p, ifindex);

	if (unlink(path) && !by_link(e, p))
		detach_clsact(p, ifindex);
	if (a)
		vec_remove(&e->attached, (size_t)(a - e->attached.data));
}

static int attach_sock(struct ebpf *e, int cgroup, uint64_t cgroup_id, const struct loaded_program *prog)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", e->link_dir, prog->name);
	CLEAN_CLOSE int fd = bpf_obj_get(path);
	struct bpf_link_info info = {};
	uint32_t len = sizeof(info);

	if (fd >= 0) {
		if (!bpf_obj_get_info_by_fd(fd, &info, &len) && info.cgroup.cgroup_id == cgroup_id &&
		    !bpf_link_update(fd, prog->fd, NULL))
			return 0;
		unlink(path);
		close(TAKE_FD(fd));
	}
	fd = bpf_link_create(prog->fd, cgroup, prog->attach_type, NULL);
	if (fd < 0)
		return -errno;
	return bpf_obj_pin(fd, path) ? -errno : 0;
}

int ebpf_attach_socks(struct ebpf *e, const char *cgroup, struct mesh_err *err)
{
	/* A node that left its swarm while the programs were loaded has removed the cgroup. open() reports a failure. */
	(void)mkdir(cgroup, 0755);
	CLEAN_CLOSE int fd = open(cgroup, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st))
		return mesh_fail(err, -errno, "cgroup '%s'", cgroup);
	VEC_EACH(&e->programs, const struct loaded_program, prog) {
		if (prog->type == BPF_PROG_TYPE_SCHED_CLS || prog->type == BPF_PROG_TYPE_XDP)
			continue;
		int rc = attach_sock(e, fd, st.st_ino, prog);
		if (rc)
			return mesh_fail(err, rc, "attaching %s to cgroup '%s'", prog->name, cgroup);
	}
	return 0;
}

/*
 * Removes the pinned links of devices to which this run has attached nothing. Links of the socket hooks (sock_*) stay.
 */
static void sweep_links(struct ebpf *e)
{
	DIR *d = opendir(e->link_dir);

	if (!d)
		return;
	for (struct dirent *de; (de = readdir(d));) {
		unsigned ifindex;
		for (int p = 0; p < PROG_MAX; p++) {
			size_t n = strlen(prog_names[p]);
			if (strncmp(de->d_name, prog_names[p], n) || de->d_name[n] != '_' ||
			    sscanf(de->d_name + n + 1, "%u", &ifindex) != 1)
				continue;
			if (!attachment_of(e, p, ifindex))
				unlinkat(dirfd(d), de->d_name, 0);
		}
	}
	closedir(d);
}

/* Filters have no pins: ask every device for one with our handle. */
static void sweep_filters(struct ebpf *e)
{
	struct if_nameindex *all = if_nameindex();

	for (struct if_nameindex *i = all; i && i->if_index; i++) {
		bool wanted = false;
		for (size_t a = 0; a < e->attached.len; a++)
			wanted |= e->attached.data[a].ifindex == i->if_index && !by_link(e, e->attached.data[a].prog);
		if (wanted)
			continue;
		if (filter_program(PROG_UPLINK, i->if_index)) /* or any other on that side */
			detach_clsact(PROG_UPLINK, i->if_index);
		if (filter_program(PROG_LO, i->if_index))
			detach_clsact(PROG_LO, i->if_index);
	}
	if_freenameindex(all);
}

void ebpf_remove_dir(const char *dir)
{
	DIR *d = opendir(dir);

	if (!d)
		return;
	for (struct dirent *de; (de = readdir(d));)
		if (de->d_name[0] != '.')
			unlinkat(dirfd(d), de->d_name, 0);
	closedir(d);
	rmdir(dir);
}

/*
 * Removes the maps of other layouts, which no program uses once every hook has one of this build. all: this build's,
 * too.
 */
static void sweep_maps(struct ebpf *e, bool all)
{
	DIR *d = opendir(e->pin_dir);

	for (struct dirent *de; d && (de = readdir(d));) {
		CLEAN_FREE char *path = xasprintf("%s/%s", e->pin_dir, de->d_name);
		if (strncmp(de->d_name, "maps", 4) == 0 && (all || !streq(path, e->map_dir)))
			ebpf_remove_dir(path);
	}
	if (d)
		closedir(d);
}

void ebpf_sweep_attached(struct ebpf *e)
{
	for (size_t i = e->attached.len; i-- > 0;)
		if (e->attached.data[i].pass != e->pass)
			ebpf_detach_prog(e, e->attached.data[i].prog, e->attached.data[i].ifindex);
	sweep_links(e);
	sweep_filters(e);
	sweep_maps(e, false);
}

void ebpf_detach_all(struct ebpf *e)
{
	e->attached.len = 0;
	sweep_filters(e);
	ebpf_remove_dir(e->link_dir);
	sweep_maps(e, true);
	rmdir(e->pin_dir);
}

/* ---- before the programs of others ---- */

/* Loads a program that only calls the first one of array. Returns its descriptor, or -errno. */
static int load_caller(int array)
{
	const struct bpf_insn code[] = {
		{ .code = BPF_LD | BPF_DW, .dst_reg = BPF_REG_2, .src_reg = BPF_PSEUDO_MAP_FD, .imm = array },
		{ 0 },
		{ .code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = BPF_REG_3 },
		{ .code = BPF_JMP | BPF_CALL, .imm = BPF_FUNC_tail_call },
		{ .code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = BPF_REG_0, .imm = TC_ACT_UNSPEC },
		{ .code = BPF_JMP | BPF_EXIT },
	};

	return bpf_prog_load(BPF_PROG_TYPE_SCHED_CLS, "from_uplink_old", "GPL", code, ARRAY_SIZE(code), NULL);
}

/*
 * A link cannot move, and a device takes each program only once. So the old link runs ours through a caller until the
 * new link is there: the host would reset each connection whose packet met neither.
 */
static int move_link(struct ebpf *e, unsigned ifindex)
{
	const int ours = e->prog_fd[PROG_UPLINK];
	CLEAN_FREE char *path = link_path(e, PROG_UPLINK, ifindex);
	CLEAN_CLOSE int array = bpf_map_create(BPF_MAP_TYPE_PROG_ARRAY, NULL, sizeof(uint32_t), sizeof(int), 1, NULL);
	if (array < 0 || bpf_map_update_elem(array, &(uint32_t){ 0 }, &ours, BPF_ANY))
		return -errno;

	CLEAN_CLOSE int caller = load_caller(array);
	if (caller < 0)
		return caller;
	CLEAN_CLOSE int old = bpf_obj_get(path);
	if (old < 0 || bpf_link_update(old, caller, NULL))
		return -errno;

	CLEAN_CLOSE int link = create_link(e, PROG_UPLINK, ifindex);
	if (link < 0) {
		(void)bpf_link_update(old, ours, NULL); /* it has just had this program */
		return link;
	}
	(void)bpf_link_detach(old); /* else it goes with its pin */
	unlink(path);
	return bpf_obj_pin(link, path) ? -errno : 0;
}

/*
 * Our filter takes a low priority only when it has to, because other software expects those to be free. It can share
 * priority 1 only with bpf filters for all protocols, of which the newest runs first.
 */
static int move_filter(struct ebpf *e, unsigned ifindex)
{
	CLEAN_VEC struct tc_filters all = { 0 };
	int rc = filters_read_ingress(ifindex, &all);
	if (rc)
		return rc;

	uint32_t now = filter_priority(PROG_UPLINK, ifindex), wanted = FILTER_PRIORITY;
	if (all.len)
		wanted = MIN(MAX(all.data[0].priority - 1, 1), FILTER_PRIORITY);
	if (now == 1) {
		now = FILTER_PRIORITY;
		rc = set_filter(e, PROG_UPLINK, ifindex, now);
		if (rc)
			return rc;
		remove_filter(PROG_UPLINK, ifindex, 1);
	}

	rc = set_filter(e, PROG_UPLINK, ifindex, wanted);
	if (rc)
		(void)attach_clsact(e, PROG_UPLINK, ifindex); /* a later place is better than none */
	else if (now != wanted)
		remove_filter(PROG_UPLINK, ifindex, now);
	return rc;
}

int ebpf_go_first(struct ebpf *e, unsigned ifindex)
{
	if (!by_link(e, PROG_UPLINK))
		return move_filter(e, ifindex);

	int rc = attach_link(e, PROG_UPLINK, ifindex); /* somebody may have detached it */
	return rc ? rc : move_link(e, ifindex);
}

/* ---- every hook at once ---- */

struct hook {
	enum ebpf_prog prog;
	unsigned ifindex;
	int link_fd, prog_fd; /* link_fd -1: a filter */
};
struct hooks VEC(struct hook);

/* The kernel cuts names: "from_uplink_han". */
static enum ebpf_prog prog_kind(int fd)
{
	struct bpf_prog_info info = {};
	uint32_t len = sizeof(info);

	if (bpf_obj_get_info_by_fd(fd, &info, &len) || strncmp(info.name, "from_", 5) != 0)
		return PROG_MAX;
	for (int p = 0; p < PROG_MAX; p++)
		if (strncmp(info.name + 5, prog_names[p], strlen(prog_names[p])) == 0)
			return p;
	return PROG_MAX;
}

static void add_hook(struct hooks *all, unsigned ifindex, int link_fd, uint32_t prog_id)
{
	struct hook h = { .ifindex = ifindex, .link_fd = link_fd, .prog_fd = bpf_prog_get_fd_by_id(prog_id) };

	h.prog = h.prog_fd < 0 ? PROG_MAX : prog_kind(h.prog_fd);
	vec_push(all, h);
}

static void find_links(struct ebpf *e, struct hooks *all)
{
	DIR *d = opendir(e->link_dir);

	for (struct dirent *de; d && (de = readdir(d));) {
		CLEAN_FREE char *path = xasprintf("%s/%s", e->link_dir, de->d_name);
		struct bpf_link_info info = {};
		uint32_t len = sizeof(info);
		int fd = de->d_name[0] == '.' || strncmp(de->d_name, "sock", 4) == 0 ? -1 : bpf_obj_get(path);
		if (fd >= 0 && !bpf_obj_get_info_by_fd(fd, &info, &len) && info.xdp.ifindex)
			add_hook(all, info.xdp.ifindex, fd, info.prog_id);
		else if (fd >= 0)
			close(fd);
	}
	if (d)
		closedir(d);
}

static void find_filters(struct hooks *all)
{
	static const enum ebpf_prog sides[] = { PROG_UPLINK, PROG_LO }; /* ingress, egress */
	struct if_nameindex *ifs = if_nameindex();

	for (struct if_nameindex *i = ifs; i && i->if_index; i++)
		for (size_t s = 0; s < ARRAY_SIZE(sides); s++) {
			uint32_t id = filter_program(sides[s], i->if_index);
			if (id)
				add_hook(all, i->if_index, -1, id);
		}
	if_freenameindex(ifs);
}

/* For a hand-over: makes XDP pass every packet to the tc programs, which alone know the phase. */
static bool silence_xdp(const struct ebpf *h, const struct hook *k)
{
	int fd = h->prog_fd[PROG_XDP];

	return (fd >= 0 ? bpf_link_update(k->link_fd, fd, NULL) : bpf_link_detach(k->link_fd)) == 0;
}

bool ebpf_swap_hooks(struct ebpf *h)
{
	struct hooks all = { 0 };
	bool held[PROG_MAX] = { 0 }, ok = true;

	find_links(h, &all);
	find_filters(&all);
	for (size_t i = 0; i < all.len; i++) {
		struct hook *k = &all.data[i];
		if (k->prog == PROG_XDP)
			ok = silence_xdp(h, k) && ok;
		else if (k->prog < PROG_MAX && !held[k->prog])
			held[k->prog] =
				!bpf_map_update_elem(h->before_fd, &(uint32_t){ k->prog }, &k->prog_fd, BPF_ANY);
	}
	for (size_t i = 0; i < all.len; i++) {
		struct hook *k = &all.data[i];
		if (k->prog < PROG_XDP) {
			int rc = k->link_fd >= 0 ? bpf_link_update(k->link_fd, h->prog_fd[k->prog], NULL)
			                         : attach_clsact(h, k->prog, k->ifindex);
			ok = ok && held[k->prog] && !rc;
		}
		if (k->link_fd >= 0)
			close(k->link_fd);
		if (k->prog_fd >= 0)
			close(k->prog_fd);
	}
	vec_fini(&all);
	return ok;
}
