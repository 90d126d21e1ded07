/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/firewall/zone.h"

#include <errno.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/os/spawn.h"
#include "base/os/thread.h"

#define WAIT_MAX_NS (300 * NS_PER_SEC)
#define COMMAND_MS 15000

static bool shares(const char *pid, const char *namespace)
{
	CLEAN_FREE char *theirs = xasprintf("/proc/%s/ns/%s", pid, namespace);
	CLEAN_FREE char *ours = xasprintf("/proc/thread-self/ns/%s", namespace);
	struct stat a, b;
	return !stat(theirs, &a) && !stat(ours, &b) && a.st_ino == b.st_ino;
}

static bool is_firewalld(const char *pid)
{
	CLEAN_FREE char *path = xasprintf("/proc/%s/status", pid);
	CLEAN_BUF struct buf status = { 0 };
	return !fs_read(path, 65536, &status, NULL) && starts_with(buf_str(&status), "Name:\tfirewalld\n") &&
	       strstr(buf_str(&status), "\nUid:\t0\t") && shares(pid, "net") && shares(pid, "pid");
}

/* The variable that names the bus of this namespace's firewalld, or NULL. A node of a lab must not reach the host's. */
static char *find_bus(void)
{
	CLEAN_DIR DIR *proc = opendir("/proc");
	for (const struct dirent *e; proc && (e = readdir(proc));)
		if (e->d_name[0] >= '1' && e->d_name[0] <= '9' && is_firewalld(e->d_name))
			return xasprintf("DBUS_SYSTEM_BUS_ADDRESS=unix:path=/proc/%s/root/run/dbus/system_bus_socket",
			                 e->d_name);
	return NULL;
}

/* Takes arg, an option of firewall-cmd. */
static void *ask(void *arg)
{
	CLEAN_FREE char *change = arg;
	CLEAN_FREE char *bus = find_bus();
	const char *const argv[] = { "firewall-cmd", "--zone=trusted", change, NULL }, *const env[] = { bus, NULL };
	int rc =
		bus ? spawn_run(&(struct spawn){ .argv = argv, .env = env, .close_others = true }, COMMAND_MS) : -ESRCH;
	if (rc < 0)
		log_warn("cannot reach firewalld, its table may stop tasks error=%s", mesh_code_text(rc));
	else if (rc)
		log_warn("firewalld refuses a change command=\"firewall-cmd --zone=trusted %s\" status=%d", change, rc);
	else
		log_info("changed a zone of firewalld command=\"firewall-cmd --zone=trusted %s\"", change);
	return NULL;
}

static void start(struct zone *z, const char *links, bool join)
{
	char *change = xasprintf("--%s-interface=%s", join ? "add" : "remove", links);
	z->running = thread_start(&z->thread, ask, change) == 0;
	if (z->running)
		z->joined = join;
	else
		free(change);
}

void zone_fini(struct zone *z)
{
	if (z->running)
		pthread_join(z->thread, NULL);
	z->running = false;
}

enum binding { NO_FIREWALLD, UNBOUND, BOUND };

static enum binding binding_of(const struct fw_tables *all, const char *links)
{
	enum binding found = NO_FIREWALLD;
	for (size_t i = 0; i < all->len && found != BOUND; i++)
		if (streq(all->data[i]->name, "firewalld"))
			found = fw_names(all->data[i], links) ? BOUND : UNBOUND;
	return found;
}

void zone_keep(struct zone *z, const struct fw_tables *all, const char *links, bool wanted)
{
	int64_t now = clock_mono_ns();
	if (z->running && pthread_tryjoin_np(z->thread, NULL))
		return;
	z->running = false;
	enum binding is = binding_of(all, links);
	bool due = wanted ? is == UNBOUND : is == BOUND && z->joined;
	if (!due)
		z->next_at = z->wait_ns = 0;
	if (!due || now < z->next_at)
		return;
	if (z->wait_ns < WAIT_MAX_NS)
		z->wait_ns = 2 * z->wait_ns + NS_PER_SEC;
	z->next_at = now + z->wait_ns;
	start(z, links, wanted);
}

void zone_leave(struct zone *z, const struct fw_tables *all, const char *links)
{
	bool bound = z->running || binding_of(all, links) == BOUND;
	zone_fini(z);
	if (bound)
		start(z, links, false);
	zone_fini(z);
}
