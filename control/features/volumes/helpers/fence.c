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

#define WITNESS_BITS 8 /* The low bits of a token name the witness. The others are the time of sending, in ms. */

struct fence {
	uint64_t generation, released;
	uint64_t frozen; /* This is the generation for FENCE_FROZEN, which a full disk may lack. */
	struct ip_addr addrs[FENCE_WITNESSES_MAX];
	struct fence_watch watch;
	struct prober *prober;
	struct prober_config tunnel;
	uint64_t key; /* It masks each token, so that the tokens of other probes are invalid here. */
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
	(void)!write(fd, text, strlen(text)); /* The next round tries again. */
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

/* A witness whose address cannot be parsed counts as silent. Returns false if there is no order. */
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
	if (armed)
		f->watch.armed = true;

	size_t n = 0;
	while (n < FENCE_WITNESSES_MAX && fscanf(file, "%63s", addr) == 1) {
		if (ip_addr_parse(addr, &f->addrs[n], NULL))
			f->addrs[n] = (struct ip_addr){ 0 };
		n++;
	}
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
	if (!f->prober)
		return;

	for (size_t i = 0; i < f->watch.witnesses; i++) {
		if (ip_addr_is_none(&f->addrs[i]))
			continue;

		/* A probe that cannot be sent counts as unanswered. */
		uint64_t token = (now_ms << WITNESS_BITS) | i;
		(void)prober_send(f->prober, &f->addrs[i], PROBE_SIZE_MIN, token ^ f->key);
	}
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
	if (!f->prober)
		return;

	uint64_t token;
	while (prober_read(f->prober, &token))
		take_answer(f, token ^ f->key);
}

/* ---- tasks ---- */

static void freeze_task(const char *id)
{
	char path[512];
	snprintf(path, sizeof(path), FENCE_ENDING "/%s", id);
	if (fence_is_offline(fence_read_number(path)) || id[0] == '.')
		return;

	char text[16], freezer[512];
	snprintf(path, sizeof(path), FENCE_TASKS "/%s", id);
	CLEAN_FILE FILE *file = fopen(path, "re");
	if (file && fscanf(file, "%15s %511[^\n]", text, freezer) == 2)
		write_text(freezer, text, 0);
}

/* Each round freezes the tasks again, because a task may start, or a backup may thaw one. */
static void freeze_tasks(void)
{
	DIR *d = opendir(FENCE_TASKS);
	if (!d)
		return;

	for (const struct dirent *e = readdir(d); e; e = readdir(d))
		freeze_task(e->d_name);
	closedir(d);
}

static void stay_frozen(const struct fence *f)
{
	if (fence_read_number(FENCE_FROZEN) != f->frozen)
		write_number(FENCE_FROZEN, f->frozen);
	freeze_tasks();
}

/* Returns false if nothing is left to do. */
static bool decide(struct fence *f)
{
	bool released = f->frozen && f->frozen == f->released;
	if (released && !rename(FENCE_FROZEN, FENCE_RELEASED))
		f->frozen = 0;

	/* No new freeze begins until the daemon has dealt with the tasks of the released one. */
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
static void raise_priority(void)
{
	const struct sched_param param = { .sched_priority = 1 };
	(void)sched_setscheduler(0, SCHED_RR, &param); /* A cgroup may forbid it. */
	write_text("/proc/self/oom_score_adj", "-1000", 0);
}

/* mesh-fence stays root, because it writes the files of cgroups. It opens its sockets again when the tunnel changes. */
static const struct confine rights = {
	.name = FENCE_PROGRAM,
	.caps = CONFINE_CAP(CAP_DAC_OVERRIDE) | CONFINE_CAP(CAP_NET_ADMIN) | CONFINE_CAP(CAP_NET_RAW),
	.has_root = true,
	.outlives = true,
	.calls = "open openat fstat newfstatat statx lseek fcntl getdents64 access faccessat faccessat2 "
		 "rename renameat renameat2 socket bind connect setsockopt ioctl",
};

static void probe_and_wait(struct fence *f)
{
	open_prober(f);
	send_probes(f);
	(void)poll(NULL, 0, (int)(FENCE_ROUND_NS / NS_PER_MS));
}

static bool lock_byte(int fd, enum fence_byte byte)
{
	return !fcntl(fd, F_SETLK, &(struct flock){ .l_type = F_WRLCK, .l_start = byte, .l_len = 1 });
}

/*
 * While another mesh-fence runs, this one only probes. It asks for the other's end when it knows from answers of its own how
 * long the tasks may go on, so the change delays no freeze. Returns false if it is not needed.
 */
static bool take_lock(struct fence *f, int lock, int successor)
{
	while (fcntl(lock, F_SETLK, &(struct flock){ .l_type = F_WRLCK })) {
		if (!lock_byte(successor, FENCE_WAITS) || !read_order(f))
			return false;

		read_answers(f);
		if (!fence_most_are_silent(&f->watch, now_ns()) && !lock_byte(successor, FENCE_READY))
			return false;
		probe_and_wait(f);
	}

	/* The other one may have armed this generation meanwhile. */
	if (f->generation && fence_read_number(FENCE_ARMED) == f->generation)
		f->watch.armed = true;
	return true;
}

int fence_main(const char *dir)
{
	static struct fence f;
	(void)signal(SIGHUP, SIG_IGN);
	if (chdir(dir))
		return 1;

	int lock = open(FENCE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	int successor = open(FENCE_SUCCESSOR, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (lock < 0 || successor < 0)
		return 1;
	if (getrandom(&f.key, sizeof(f.key), 0) != sizeof(f.key))
		return 1;

	raise_priority();
	confine(&rights);
	if (!take_lock(&f, lock, successor))
		return 1;
	close(successor);
	f.frozen = fence_read_number(FENCE_FROZEN);

	while (read_order(&f)) {
		read_answers(&f);
		if (!decide(&f))
			break;
		probe_and_wait(&f);
	}
	return 0;
}
