/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker top: the processes in a container's cgroup. Without arguments they are read from /proc, else from ps. */
#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "base/core/mem.h"
#include "control/agent/task/events.h"
#include "control/api/engine/containers.h"
#include "control/process/child_uv.h"
#include "base/os/fs.h"

#define ARGS_MAX 32

/* A namespace would not tell: containers share them with each other and with the host. */
static void find_pids(const struct agent_container *c, struct str_list *out)
{
	char text[4096];
	CLEAN_DIR DIR *d = opendir("/proc");
	for (const struct dirent *e; d && (e = readdir(d));)
		if (isdigit((unsigned char)e->d_name[0]) &&
		    strstr(proc_text(text, sizeof(text), "/proc/%s/cgroup", e->d_name), c->task->meta.id))
			strs_add(out, e->d_name);
}

/* ---- the usual table, as of ps -ef ---- */

struct proc {
	int pid, ppid, tty;
	unsigned uid;
	unsigned long long ticks, start;
	char comm[64], cmd[1024];
};

static bool read_proc(int pid, struct proc *p)
{
	char text[1024], path[64];
	struct stat st;
	char *end;
	memset(p, 0, sizeof(*p));
	p->pid = pid;
	snprintf(path, sizeof(path), "/proc/%d", pid);
	if (stat(path, &st) || !*proc_text(text, sizeof(text), "/proc/%d/stat", pid) || !(end = strrchr(text, ')')))
		return false;
	const char *open_paren = strchr(text, '(');
	snprintf(p->comm, sizeof(p->comm), "%.*s", open_paren ? (int)(end - open_paren - 1) : 0,
	         open_paren ? open_paren + 1 : "");
	unsigned long long user = 0, sys = 0;
	if (sscanf(end + 1, " %*c %d %*d %*d %d %*d %*u %*u %*u %*u %*u %llu %llu %*d %*d %*d %*d %*d %*d %llu",
	           &p->ppid, &p->tty, &user, &sys, &p->start) != 5)
		return false;
	p->ticks = user + sys;
	p->uid = st.st_uid;
	snprintf(path, sizeof(path), "/proc/%d/cmdline", pid);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd >= 0 ? read(fd, p->cmd, sizeof(p->cmd) - 1) : 0;
	for (ssize_t i = 0; i + 1 < n; i++)
		if (!p->cmd[i])
			p->cmd[i] = ' ';
	if (n <= 0)
		snprintf(p->cmd, sizeof(p->cmd), "[%s]", p->comm);
	return true;
}

static void write_proc(struct jw *w, const struct proc *p, long hz, time_t boot)
{
	char text[64];
	time_t start = boot + (time_t)(p->start / (unsigned long long)hz);
	struct tm tm;
	unsigned long long s = p->ticks / (unsigned long long)hz;
	jw_open(w, '[');
	snprintf(text, sizeof(text), "%u", p->uid);
	jw_str(w, p->uid ? text : "root");
	snprintf(text, sizeof(text), "%d", p->pid);
	jw_str(w, text);
	snprintf(text, sizeof(text), "%d", p->ppid);
	jw_str(w, text);
	jw_str(w, "0");
	localtime_r(&start, &tm);
	strftime(text, sizeof(text), "%H:%M", &tm);
	jw_str(w, text);
	if (p->tty)
		snprintf(text, sizeof(text), "pts/%d", (p->tty & 0xff) | (p->tty >> 12 & 0xfff00));
	else
		strcpy(text, "?");
	jw_str(w, text);
	snprintf(text, sizeof(text), "%02llu:%02llu:%02llu", s / 3600, s / 60 % 60, s % 60);
	jw_str(w, text);
	jw_str(w, p->cmd);
	jw_close(w, ']');
}

static void answer_usual(struct req *r, const struct str_list *pids)
{
	struct timespec now, up;
	struct proc p;
	clock_gettime(CLOCK_REALTIME, &now);
	clock_gettime(CLOCK_BOOTTIME, &up);
	struct jw w = jw_begin('{');
	jw_kopen(&w, "Processes", '[');
	for (size_t i = 0; i < pids->n; i++)
		if (read_proc(atoi(pids->v[i]), &p))
			write_proc(&w, &p, sysconf(_SC_CLK_TCK), now.tv_sec - up.tv_sec);
	jw_close(&w, ']');
	jw_kraw(&w, "Titles", "[\"UID\",\"PID\",\"PPID\",\"C\",\"STIME\",\"TTY\",\"TIME\",\"CMD\"]");
	req_reply_close(r, 200, &w);
}

/* ---- with arguments for ps ---- */

#define PS_TIMEOUT_MS 30000

struct asking {
	struct child *ps;
	struct req *r;
	struct str_list pids;
	bool all; /* ps lists what the arguments select, not only the container's processes */
};

/* The last of at most `most` words is the rest of the line. */
static void split(const char *line, size_t most, struct str_list *out)
{
	for (line += strspn(line, " \t"); *line; line += strspn(line, " \t")) {
		size_t n = out->n + 1 == most ? strlen(line) : strcspn(line, " \t");
		CLEAN_FREE char *word = xstrndup(line, n);
		strs_add(out, word);
		line += n;
	}
}

static void answer_table(struct asking *a, char *text)
{
	struct str_list titles = { 0 }, row = { 0 };
	char *save = NULL, *line = strtok_r(text, "\n", &save);
	size_t column = 0;
	bool mine = false;
	split(line ? line : "", SIZE_MAX, &titles);
	while (column < titles.n && !streq(titles.v[column], "PID"))
		column++;
	if (column == titles.n) {
		req_error(a->r, 400, "Couldn't find PID field in ps output: add the column pid");
		strs_clear(&titles);
		return;
	}
	struct jw w = jw_begin('{');
	jw_kopen(&w, "Processes", '[');
	for (; (line = strtok_r(NULL, "\n", &save)); strs_clear(&row)) {
		split(line, titles.n, &row);
		if (column < row.n && !streq(row.v[column], "-")) /* "-" is a thread of the line before */
			mine = strs_has(&a->pids, row.v[column]);
		if (mine)
			jw_strs(&w, &row);
	}
	jw_close(&w, ']');
	jw_kstrs(&w, "Titles", &titles);
	req_reply_close(a->r, 200, &w);
	strs_clear(&titles);
}

static void ask(struct asking *a);

static void on_ps(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct asking *a = arg;
	if (req_live(a->r) && code > 0 && !a->all) { /* some arguments cannot be combined with a list of processes */
		a->all = true;
		ask(a);
		return;
	}
	CLEAN_FREE char *text = xstrdup(buf_str(code ? errout : out));
	if (req_live(a->r) && code < 0 && code != UV_ENOENT)
		req_error(a->r, 500, "ps: %s", uv_strerror(code));
	else if (req_live(a->r) && code < 0)
		req_error(a->r, 501, "arguments of top need the program ps on the node: apt install procps");
	else if (req_live(a->r) && code)
		req_error(a->r, 400, "ps: %.*s", (int)strcspn(text, "\n"), text);
	else if (req_live(a->r))
		answer_table(a, text);
	req_unref(a->r);
	strs_clear(&a->pids);
	free(a);
}

static void ask(struct asking *a)
{
	const char *argv[ARGS_MAX + 3] = { "ps" };
	CLEAN_STRS struct str_list args = { 0 };
	CLEAN_BUF struct buf only = { 0 };
	split(req_query(a->r, "ps_args"), ARGS_MAX, &args);
	for (size_t i = 0; i < args.n; i++)
		argv[1 + i] = args.v[i];
	for (size_t i = 0; i < a->pids.n; i++)
		buf_printf(&only, "%s%s", i ? "," : "-q", a->pids.v[i]);
	argv[1 + args.n] = a->all || !only.len ? NULL : buf_str(&only);
	const struct child_spec spec = {
		{ .argv = argv }, .owner = api_agent(a->r->api), .timeout_ms = PS_TIMEOUT_MS, .on_done = on_ps, .arg = a
	};
	a->ps = child_run(a->r->api->loop, &spec);
}

static void on_client_gone(void *arg)
{
	child_cancel(((struct asking *)arg)->ps);
}

void api_container_top(struct req *r)
{
	const char *args = req_query(r, "ps_args");
	bool usual = !args || !*args || streq(args, "-ef");
	struct str_list pids = { 0 };
	struct agent_container c;
	if (!usual && r->read_only_user) { /* ps can show the environment of any process */
		req_error(r, 403, "user %.64s may only look, and cannot give arguments to ps", r->read_only_user);
		return;
	}
	if (!req_container(r, &c))
		return;
	if (c.pid <= 0) {
		req_error(r, 409, "Container %s is not running", c.id);
		return;
	}
	find_pids(&c, &pids);
	agent_container_event(api_agent(r->api), c.id, "top", NULL);
	if (usual) {
		answer_usual(r, &pids);
		strs_clear(&pids);
		return;
	}
	struct asking *a = XNEW(struct asking);
	*a = (struct asking){ .r = req_ref(r), .pids = pids };
	req_watch(r, on_client_gone, a);
	ask(a);
}
