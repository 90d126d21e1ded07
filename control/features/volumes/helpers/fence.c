/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/fence.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/capability.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "base/os/confine.h"
#include "base/os/io.h"
#include "control/helpers/shared/fence.h"
#include "dataplane/probe/probe.h"

#define WITNESS_BITS 8 /* of a token; the others are the time of sending, in milliseconds */

struct fence {
	uint64_t generation, released;
	uint64_t frozen; /* as in its file, which a full disk may lack */
	struct ip_addr addrs[FENCE_WITNESSES_MAX];
	struct fence_watch watch;
	struct prober *prober;
	struct prober_config tunnel;
	uint64_t key; /* hides the fields of tokens, so that other probes' tokens are invalid here */
};

static int64_t now_ns(void)
{
	struct timespec t;
	clock_gettime(CLOCK_BOOTTIME, &t);
	return t.tv_sec * NS_PER_SEC + t.tv_nsec;
}

/* ---- files ---- */

static void write_text(const char *path, const char *text, int flags)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC | flags, 0600);
	if (fd < 0)
		return;
	(void)!write(fd, text, strlen(text)); /* the next round tries again */
	close(fd);
}

static void write_number(const char *path, uint64_t number)
{
	char text[24];
	snprintf(text, sizeof(text), "%" PRIu64, number);
	write_text("number.tmp", text, O_CREAT | O_TRUNC);
	if (fence_read_number("number.tmp") == number)
		(void)rename("number.tmp", path);
}

/* An address that cannot be read is that of a silent witness. False: there is no order. */
static bool read_order(struct fence *f)
{
	CLEAN_FILE FILE *file = fopen(FENCE_ORDER, "re");
	char addr[64];
	uint64_t generation;
	unsigned armed;
	if (!file || fscanf(file, "%" SCNu64 " %u %" SCNu64, &generation, &armed, &f->released) != 3)
		return false;

	if (generation != f->generation)
		f->watch = (struct fence_watch){ .began = now_ns(),
			                         .armed = fence_read_number(FENCE_ARMED) == generation };
	f->generation = generation;
	f->watch.armed |= armed;

	size_t n = 0;
	for (; n < FENCE_WITNESSES_MAX && fscanf(file, "%63s", addr) == 1; n++)
		if (ip_addr_parse(addr, &f->addrs[n], NULL))
			f->addrs[n] = (struct ip_addr){ 0 };
	f->watch.witnesses = n;
	return true;
}

/* ---- probes ---- */

static bool read_tunnel(struct prober_config *c)
{
	char source[64], self[64], device[IF_NAMESIZE];
	FILE *file = fopen(FENCE_TUNNEL, "re");
	if (!file)
		return false;
	int words = fscanf(file, "%63s %63s %hu %15s", source, self, &c->port, device);
	fclose(file);
	if (words != 4)
		return false;

	c->vxlan_ifindex = (int)if_nametoindex(device);
	return !ip_addr_parse(source, &c->source, NULL) && !ip_addr_parse(self, &c->self, NULL);
}

/* A daemon may make the VXLAN device again, or give the node another address. */
static void open_prober(struct fence *f)
{
	struct prober_config c;
	memset(&c, 0, sizeof(c));
	if (!read_tunnel(&c))
		return;
	if (f->prober && !memcmp(&c, &f->tunnel, sizeof(c)))
		return;
	prober_close(f->prober);
	memcpy(&f->tunnel, &c, sizeof(c));
	if (!c.vxlan_ifindex || prober_open(&c, &f->prober, NULL))
		f->prober = NULL;
}

static void send_probes(struct fence *f)
{
	uint64_t now_ms = (uint64_t)(now_ns() / NS_PER_MS);
	for (size_t i = 0; f->prober && i < f->watch.witnesses; i++)
		if (!ip_addr_is_none(&f->addrs[i])) /* a probe that cannot leave is an unanswered one */
			(void)!prober_send(f->prober, &f->addrs[i], PROBE_SIZE_MIN,
			                   (now_ms << WITNESS_BITS | i) ^ f->key);
}

static void take_answer(struct fence *f, uint64_t token)
{
	size_t i = token & ((1u << WITNESS_BITS) - 1);
	uint64_t sent_ms = token >> WITNESS_BITS;
	if (i >= f->watch.witnesses || sent_ms > (uint64_t)(now_ns() / NS_PER_MS))
		return;
	int64_t sent = (int64_t)sent_ms * NS_PER_MS;
	if (sent > f->watch.began && sent > f->watch.heard[i])
		f->watch.heard[i] = sent;
}

/* The socket also gets the answers to the daemon's probes. It has room for those of a round. */
static void read_answers(struct fence *f)
{
	for (uint64_t token; f->prober && prober_read(f->prober, &token);)
		take_answer(f, token ^ f->key);
}

/* ---- tasks ---- */

/* It is done in each round, because a task may start, or a backup may thaw one. */
static void freeze_tasks(void)
{
	DIR *d = opendir(FENCE_TASKS);
	for (const struct dirent *e; d && (e = readdir(d));) {
		char path[512], text[16];
		snprintf(path, sizeof(path), FENCE_ENDING "/%s", e->d_name);
		if (fence_is_offline(fence_read_number(path)))
			continue;
		snprintf(path, sizeof(path), FENCE_TASKS "/%s", e->d_name);
		CLEAN_FILE FILE *file = e->d_name[0] == '.' ? NULL : fopen(path, "re");
		if (file && fscanf(file, "%15s %511[^\n]", text, path) == 2)
			write_text(path, text, 0);
	}
	if (d)
		closedir(d);
}

static void stay_frozen(const struct fence *f)
{
	if (fence_read_number(FENCE_FROZEN) != f->frozen)
		write_number(FENCE_FROZEN, f->frozen);
	freeze_tasks();
}

/* False: nothing is left to do. */
static bool decide(struct fence *f)
{
	if (f->frozen && f->frozen == f->released && !rename(FENCE_FROZEN, FENCE_RELEASED))
		f->frozen = 0;
	if (!f->frozen && !access(FENCE_RELEASED, F_OK))
		return true;

	if (!f->frozen && fence_watch_step(&f->watch, now_ns()))
		f->frozen = f->generation;
	if (f->frozen)
		stay_frozen(f);
	else if (f->watch.armed && fence_read_number(FENCE_ARMED) != f->generation)
		write_number(FENCE_ARMED, f->generation);
	return f->frozen || f->watch.witnesses;
}

/* The leader counts on this program, also when the machine is overloaded. */
static void take_precedence(void)
{
	(void)sched_setscheduler(0, SCHED_RR,
	                         &(struct sched_param){ .sched_priority = 1 }); /* a cgroup may forbid it */
	write_text("/proc/self/oom_score_adj", "-1000", 0);
}

/* It stays root, because it writes the files of cgroups. It opens its sockets again when the tunnel changes. */
static const struct confine rights = {
	.name = FENCE_PROGRAM,
	.caps = CONFINE_CAP(CAP_DAC_OVERRIDE) | CONFINE_CAP(CAP_NET_ADMIN) | CONFINE_CAP(CAP_NET_RAW),
	.has_root = true,
	.outlives = true,
	.calls = "open openat fstat newfstatat statx lseek fcntl getdents64 access faccessat faccessat2 "
		 "rename renameat renameat2 socket bind connect setsockopt ioctl",
};

int fence_main(const char *dir)
{
	static struct fence f;
	(void)signal(SIGHUP, SIG_IGN);
	int lock = chdir(dir) ? -1 : open(FENCE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (lock < 0 || fcntl(lock, F_SETLK, &(struct flock){ .l_type = F_WRLCK }) ||
	    getrandom(&f.key, sizeof(f.key), 0) != sizeof(f.key))
		return 1;
	take_precedence();
	confine(&rights);
	f.frozen = fence_read_number(FENCE_FROZEN);

	while (read_order(&f)) {
		read_answers(&f);
		if (!decide(&f))
			break;
		open_prober(&f);
		send_probes(&f);
		(void)poll(NULL, 0, (int)(FENCE_ROUND_NS / NS_PER_MS));
	}
	return 0;
}
