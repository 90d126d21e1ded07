/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When only the daemon stops, tasks stay. When the machine shuts down (systemd's state is "stopping", or SIGPWR
 * came), managers first move this node's tasks elsewhere, for at most LEAVE_MS. In both cases other nodes
 * first take the cluster's addresses, and a manager that leads hands leadership over last.
 */
#include <sys/mman.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/spawn.h"
#include "control/agent/containers.h"
#include "control/agent/plugin/plugins.h"
#include "control/blocking/work_uv.h"
#include "control/features/addresses/node/addresses.h"
#include "control/features/door/node/door.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/shutdown.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/session.h"

#define ASK_MS 2000
#define LOOK_MS 50
#define LEAVE_MS 60000 /* systemd kills a unit after 90 s by default */
#define HAND_OVER_MS 500

struct shutdown {
	struct meshd *m;
	uv_timer_t timer;
	int64_t until;
	int64_t resigned; /* when it began to give addresses away; 0: not yet */
	void (*then)(struct meshd *m);
	struct work work;
	bool over, asks; /* asks: the thread has not ended */
	bool stopping;   /* so says systemd */
	bool machine;    /* it shuts down */
	bool dismissed;  /* the proxy sends its clients to the new holder of their address */
	bool hands_over;
};

static void free_ended(struct shutdown *s)
{
	if (s->over && !s->asks && !s->timer.data)
		free(s);
}

static void on_closed(uv_handle_t *h)
{
	struct shutdown *s = CONTAINER_OF((uv_timer_t *)h, struct shutdown, timer);
	h->data = NULL;
	free_ended(s);
}

static void go_on(struct shutdown *s);

static void on_handing_over(uv_timer_t *t)
{
	struct shutdown *s = CONTAINER_OF(t, struct shutdown, timer);
	struct manager *mgr = s->m->manager;
	if (mgr && manager_leads(mgr)) /* and takes writes, until somebody is ready to take over */
		s->until = clock_mono_ns() + HAND_OVER_MS * NS_PER_MS;
	if (!mgr || !manager_hands_over(mgr) || clock_mono_ns() >= s->until)
		go_on(s);
}

static void go_on(struct shutdown *s)
{
	if (s->over)
		return;
	struct manager *mgr = s->m->manager;
	if (mgr && manager_leads(mgr) && !s->hands_over && manager_hand_over(mgr)) {
		s->hands_over = true;
		s->until = clock_mono_ns() + HAND_OVER_MS * NS_PER_MS;
		uv_timer_start(&s->timer, on_handing_over, 1, 1);
		return;
	}
	s->over = true;
	s->m->shutdown = NULL;
	uv_close((uv_handle_t *)&s->timer, on_closed);
	s->then(s->m);
}

static bool count_task(void *arg, const struct agent_container *c)
{
	*(size_t *)arg += !md_task_standalone(c->task);
	return true;
}

static void look(uv_timer_t *t)
{
	struct shutdown *s = CONTAINER_OF(t, struct shutdown, timer);
	size_t n = 0;
	int64_t now = clock_mono_ns();
	if (s->m->machine_leaves)
		agent_each_container(s->m->agent, false, count_task, &n);
	if (s->machine && !s->dismissed && s->m->door && addresses_passed(network_addresses(s->m->network))) {
		s->dismissed = true;
		door_dismiss_clients(s->m->door);
	}
	bool awaited = addresses_awaited(network_addresses(s->m->network), s->machine, (now - s->resigned) / NS_PER_MS);
	bool unmounting = s->m->machine_leaves && plugins_unmounting(s->m->agent);
	if ((n || awaited || unmounting) && now < s->until)
		return;
	if (n)
		log_warn("the machine shuts down with tasks that had no time to go elsewhere tasks=%zu", n);
	go_on(s);
}

/* Can another node take the tasks? A worker does not know and lets its manager decide. */
static bool has_others(const struct meshd *m)
{
	if (!m->manager)
		return true;
	STORE_EACH(manager_store(m->manager), STORE_NODE, struct md_node, n)
		if (!streq(n->meta.id, m->st.node.s) && n->status.state == MD_NODE_READY &&
		    md_node_available(n) == MD_AVAIL_ACTIVE)
			return true;
	return false;
}

static void leave(struct shutdown *s, bool machine)
{
	struct meshd *m = s->m;
	s->machine = machine;
	s->resigned = clock_mono_ns();
	s->until = s->resigned + LEAVE_MS * NS_PER_MS;
	network_resign(m->network, machine);
	if (machine && m->session && session_welcomed(m->session) && has_others(m)) {
		log_info("the machine shuts down: tasks go elsewhere first, at most for %d s", LEAVE_MS / 1000);
		m->machine_leaves = true;
		session_describe(m->session);
	}
	uv_timer_start(&s->timer, look, m->machine_leaves ? LOOK_MS : 0, LOOK_MS);
}

/*
 * systemctl(1) prints "stopping" while the system shuts down. It is started by a thread: the loop would stand still until
 * the child runs, and a leader's clients with it.
 */
static void ask(struct work *w)
{
	struct shutdown *s = CONTAINER_OF(w, struct shutdown, work);
	const char *argv[] = { "systemctl", "is-system-running", NULL };
	CLEAN_CLOSE int out = memfd_create("systemctl", MFD_CLOEXEC);
	char said[16] = "";
	/* Its status is nonzero for every state but "running". */
	(void)spawn_run(&(struct spawn){ .argv = argv, .fds = (int[]){ -1, out }, .n_fds = 2 }, ASK_MS);
	s->stopping = pread(out, said, sizeof(said) - 1, 0) > 0 && streq(said, "stopping\n");
}

static void on_said(struct work *w, int status)
{
	struct shutdown *s = CONTAINER_OF(w, struct shutdown, work);
	(void)status; /* cancelled: no thread was free */
	s->asks = false;
	if (s->over)
		free_ended(s);
	else if (!s->resigned && !s->hands_over) /* else the answer came too late */
		leave(s, s->stopping);
}

static void on_silence(uv_timer_t *t)
{
	struct shutdown *s = CONTAINER_OF(t, struct shutdown, timer);
	work_cancel(&s->work); /* if it has begun, it ends soon */
	leave(s, false);
}

void shutdown_begin(struct meshd *m, bool certain, void (*then)(struct meshd *m))
{
	struct shutdown *s = m->shutdown = XNEW(struct shutdown);
	*s = (struct shutdown){ .m = m, .then = then };
	uv_timer_init(m->loop, &s->timer);
	s->timer.data = s;
	if (certain) {
		leave(s, true);
		return;
	}
	s->asks = true;
	uv_timer_start(&s->timer, on_silence, ASK_MS, 0);
	work_start(m->loop, &s->work, WORK_CPU, ask, on_said);
}

void shutdown_hurry(struct meshd *m)
{
	go_on(m->shutdown);
}
