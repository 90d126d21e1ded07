/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/loop/loop_time.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/text/prom.h"

#define CPU_STEP_NS 1000000LL
#define KINDS_MAX 160 /* more than there are routes; further kinds are not recorded */

struct kind {
	const char *kind, *what;
	int64_t longest, cpu; /* the longest piece, and the most CPU time of a piece */
};

static struct {
	struct turn_clock clock;
	int64_t idle, missed;
	int64_t pieces; /* time of this turn's pieces that have ended */
	struct prom_times turns;
	struct turn_piece *open;
	int64_t cpu, cpu_at; /* the thread's CPU clock, and when it was read */
	struct kind kinds[KINDS_MAX];
	size_t n;
} loop;

int64_t turn_clock_now(const struct turn_clock *c, int64_t mono)
{
	int64_t since = mono - c->mono;
	return c->ns + (since > TURN_MAX_NS ? TURN_MAX_NS : since);
}

int64_t turn_clock_turn(struct turn_clock *c, int64_t mono)
{
	int64_t now = turn_clock_now(c, mono), missed = (mono - c->mono) - (now - c->ns);
	*c = (struct turn_clock){ mono, now };
	return missed;
}

int64_t turns_now(void)
{
	int64_t mono = clock_mono_ns();
	return loop.clock.mono ? turn_clock_now(&loop.clock, mono) : mono;
}

static bool same(const char *a, const char *b)
{
	return a == b || (a && b && strcmp(a, b) == 0);
}

static void note(const char *kind, const char *what, int64_t ns, int64_t cpu)
{
	size_t i = 0;
	while (i < loop.n && !(same(loop.kinds[i].kind, kind) && same(loop.kinds[i].what, what)))
		i++;
	if (i == KINDS_MAX)
		return;
	if (i == loop.n)
		loop.kinds[loop.n++] = (struct kind){ kind, what, 0, 0 };
	if (ns > loop.kinds[i].longest)
		loop.kinds[i].longest = ns;
	if (cpu > loop.kinds[i].cpu)
		loop.kinds[i].cpu = cpu;
}

int64_t turns_next(int64_t mono, int64_t idle)
{
	bool first = !loop.clock.mono;
	int64_t busy = (mono - loop.clock.mono) - (idle - loop.idle), missed = 0;
	if (first)
		loop.clock.mono = mono;
	else
		missed = turn_clock_turn(&loop.clock, mono);
	loop.idle = idle;
	loop.missed += missed;
	if (first || busy < 0)
		return 0;
	prom_times_add(&loop.turns, busy);
	note("other", NULL, busy - loop.pieces, 0);
	loop.pieces = 0;
	return missed;
}

/*
 * The thread's CPU clock is a system call, too dear for each of thousands of short pieces a second. It is read at most
 * once in CPU_STEP_NS, and a piece shorter than that counts as working all the time.
 */
static int64_t cpu_ns(int64_t mono)
{
	struct timespec ts;
	if (!loop.cpu_at || mono - loop.cpu_at >= CPU_STEP_NS) {
		clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
		loop.cpu = ts.tv_sec * NS_PER_SEC + ts.tv_nsec;
		loop.cpu_at = mono;
	}
	return loop.cpu;
}

void turn_begin(struct turn_piece *p, const char *kind, const char *what)
{
	int64_t mono = clock_mono_ns();
	*p = (struct turn_piece){ loop.open, kind, what, mono, 0, cpu_ns(mono), 0 };
	loop.open = p;
}

void turn_end(struct turn_piece *p)
{
	int64_t mono = clock_mono_ns(), whole = mono - p->began;
	int64_t cpu = whole < CPU_STEP_NS ? whole : cpu_ns(mono) - p->cpu_began;
	if (cpu > whole)
		cpu = whole; /* the piece began up to CPU_STEP_NS after the clock was read */
	loop.open = p->outer;
	if (p->outer) {
		p->outer->inner += whole;
		p->outer->cpu_inner += cpu;
	} else {
		loop.pieces += whole;
	}
	note(p->kind, p->what, whole - p->inner, cpu - p->cpu_inner);
}

int64_t turns_busy(void)
{
	const struct turn_piece *p = loop.open;
	while (p && p->outer)
		p = p->outer;
	return loop.clock.mono ? loop.pieces + (p ? clock_mono_ns() - p->began : 0) : 0;
}

static void put_kind(struct buf *out, const char *name, const struct kind *k, int64_t ns)
{
	char what[160];
	snprintf(what, sizeof(what), "%s%s%s", k->kind, k->what ? " " : "", k->what ? k->what : "");
	prom_f64(out, name, (double)ns / 1e9, "what", what, PROM_END);
}

void turns_prom(struct buf *out)
{
	prom_times(out, "mesh_loop_turn_seconds", "What the daemon's loop did before it listened again.", &loop.turns);
	prom_family(out, "mesh_loop_longest_seconds", "gauge",
	            "The longest piece of work of each kind since the start.");
	for (size_t i = 0; i < loop.n; i++)
		put_kind(out, "mesh_loop_longest_seconds", &loop.kinds[i], loop.kinds[i].longest);
	prom_family(out, "mesh_loop_longest_cpu_seconds", "gauge",
	            "The same in CPU time: without what the machine did meanwhile.");
	for (size_t i = 0; i < loop.n; i++)
		put_kind(out, "mesh_loop_longest_cpu_seconds", &loop.kinds[i], loop.kinds[i].cpu);
	prom_family(out, "mesh_loop_missed_seconds_total", "counter",
	            "Time in which the daemon did not run: stopped, suspended, or busy with one thing.");
	prom_f64(out, "mesh_loop_missed_seconds_total", (double)loop.missed / 1e9, PROM_END);
}
