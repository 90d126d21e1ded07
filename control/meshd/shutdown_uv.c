/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When only the daemon stops, tasks stay. When the machine shuts down (systemd's state is "stopping", or SIGPWR
 * came), the node goes through the stages of shutdown_stage.h. In both cases other nodes take the cluster's
 * addresses, and a manager that leads hands leadership over last.
 */
#include <sys/mman.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/os/spawn.h"
#include "control/agent/halt.h"
#include "control/agent/plugin/plugins.h"
#include "control/blocking/work_uv.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/shutdown.h"
#include "control/meshd/shutdown_stage.h"
#include "control/meshd/systemd.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/session.h"

#define ASK_MS 10000 /* systemd is busy when the machine shuts down */
#define LOOK_MS 50
#define PING_MS 500
#define HAND_OVER_MS 500

struct shutdown {
	struct meshd *m;
	uv_timer_t timer;
	int64_t until; /* of the hand-over */
	bool begun;    /* it is known whether the machine shuts down */
	enum shutdown_stage stage;
	uint64_t began, stage_began, heard, pinged; /* uv_now */
	int64_t grace_ms;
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

/* What the node still does after its containers have ended; NULL: nothing. It may be in no cluster, or have no manager. */
static const char *last_work(const struct meshd *m)
{
	return plugins_unmounting(m->agent) ? "unmounting the volumes of plugins" : NODE_PARTS_FIRST(&m->parts, works);
}

static struct shutdown_facts observe(const struct shutdown *s)
{
	const struct meshd *m = s->m;
	uint64_t now = uv_now(m->loop);
	int64_t stage_ms = (int64_t)(now - s->stage_began), total_ms = (int64_t)(now - s->began);
	return (struct shutdown_facts){
		.stage_ms = stage_ms,
		.total_ms = total_ms,
		.moves = m->machine_leaves,
		.silent_ms = (int64_t)(now - s->heard),
		.in_service = agent_tasks_in_service(m->agent),
		.containers = agent_containers_left(m->agent),
		.grace_ms = s->grace_ms,
		.works = s->stage == SHUTDOWN_LAST_WORK && stage_ms < NODE_LAST_WORK_MS && last_work(m),
		.has_addresses = NODE_PARTS_FIRST(&m->parts, awaited, s->machine, total_ms),
	};
}

static void next_stage(struct shutdown *s)
{
	struct meshd *m = s->m;
	size_t left = agent_containers_left(m->agent);
	s->stage_began = uv_now(m->loop);
	switch (++s->stage) {
	case SHUTDOWN_STOP:
		s->grace_ms = agent_halt(m->agent);
		log_info("the machine shuts down: stopping its containers containers=%zu longest_grace=%llds", left,
		         (long long)s->grace_ms / 1000);
		break;
	case SHUTDOWN_LAST_WORK:
		if (left)
			log_warn("the machine shuts down with containers that have not ended containers=%zu", left);
		NODE_PARTS_CALL(&m->parts, last_work);
		break;
	case SHUTDOWN_ADDRESSES:
		if (last_work(m))
			log_warn("the machine shuts down with work left undone work=\"%s\"", last_work(m));
		break;
	default:
		go_on(s);
	}
}

/* Each stage has its own limit, and a grace period may be longer than the unit's TimeoutStopSec. */
static void keep_in_touch(struct shutdown *s)
{
	struct meshd *m = s->m;
	if (m->session)
		s->heard = MAX(s->heard, session_heard(m->session));
	if (uv_now(m->loop) < s->pinged + PING_MS)
		return;

	/* A daemon that did not run has asked nobody, so that time is no silence of the leader. */
	uint64_t late_ms = uv_now(m->loop) - s->pinged - PING_MS;
	if (late_ms > PING_MS)
		s->heard = MIN(s->heard + late_ms, uv_now(m->loop));
	s->pinged = uv_now(m->loop);
	systemd_tell("EXTEND_TIMEOUT_USEC=30000000");
	if (m->session && s->stage == SHUTDOWN_MOVE)
		session_ping(m->session);
}

static void look(uv_timer_t *t)
{
	struct shutdown *s = CONTAINER_OF(t, struct shutdown, timer);
	if (s->machine)
		keep_in_touch(s);
	if (s->machine && !s->dismissed && NODE_PARTS_FIRST(&s->m->parts, passed)) {
		s->dismissed = true;
		NODE_PARTS_CALL(&s->m->parts, dismiss);
	}

	while (s->stage != SHUTDOWN_OVER) {
		const struct shutdown_facts facts = observe(s);
		if (shutdown_waits(s->stage, &facts))
			return;
		next_stage(s);
	}
}

static void leave(struct shutdown *s, bool machine)
{
	struct meshd *m = s->m;
	s->begun = true;
	s->machine = machine;
	s->stage = machine ? SHUTDOWN_MOVE : SHUTDOWN_ADDRESSES;
	s->began = s->stage_began = s->heard = uv_now(m->loop);
	network_resign(m->network, machine);

	m->machine_leaves = machine && m->session;
	if (m->machine_leaves) {
		log_info("the machine shuts down: the managers move or stop its tasks first, at most for %d s",
		         SHUTDOWN_MOVE_MS / 1000);
		session_describe(m->session);
	} else if (!machine) {
		log_info("only the daemon stops: tasks and their traffic go on");
	}
	uv_timer_start(&s->timer, look, 0, LOOK_MS);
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
	else if (!s->begun && !s->hands_over) /* else the answer came too late */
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
	struct shutdown *s = m->shutdown;
	if (s->begun && s->stage != SHUTDOWN_OVER)
		next_stage(s);
	else
		go_on(s);
}
