/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * meshctl capture. It reads from the manager only while the output keeps up, so a slow reader makes the nodes drop.
 * At the first signal it asks for the nodes' last packets and counts. The second one ends it at once.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/text/base64.h"
#include "cli/capture/filter.h"
#include "cli/capture/output.h"
#include "cli/capture/pcapng.h"
#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/core/ssh.h"
#include "cli/service/suggest.h"

constexpr int ANSWER_MS = 30000;
constexpr int TICK_MS = 500;
constexpr int LAST_WRITE_MS = 2000; /* After a signal, a reader may pause for so long. */
constexpr size_t READ_BYTES = 256 << 10;

struct session {
	int sock;
	struct buf in;
	struct output output;
	struct pcapng file;
	int output_error;        /* This is -EPIPE if the reader has gone. */
	struct str_list missing; /* These nodes have not sent all packets. */
	int64_t heard_ms, sent_ms;
	unsigned signals;
	bool stopping, done;
};

static int signal_fd = -1;

/* ---- what the manager sends ---- */

static void tell_gap(struct session *s, const char *node, const char *prefix, const uint8_t *text, size_t n)
{
	fprintf(stderr, "node %s: %s%.*s\n", node, prefix, (int)n, (const char *)text);
	strs_add_once(&s->missing, node);
}

static int take_record(struct session *s, const char *node, const struct capture_record *r)
{
	if (r->kind == CAPTURE_MISSED) {
		tell_gap(s, node, "", r->data, r->size);
		return 0;
	}
	if (r->kind != CAPTURE_BEGIN)
		return pcapng_add(&s->file, r);

	CLEAN_FREE char *name = xasprintf("%.*s@%s", (int)r->size, (const char *)r->data, node);
	(void)pcapng_interface(&s->file, r->task.s, name);
	fprintf(stderr, "capturing %s%s\n", name, r->number ? ", with the other tasks of its pod" : "");
	return 0;
}

static int take_records(struct session *s, const struct capture_frame *f, struct mesh_err *err)
{
	struct rd in = rd_of(f->body, f->size);
	struct capture_record r;

	while (rd_left(&in))
		if (capture_record_decode(&in, &r) || take_record(s, f->node, &r))
			return mesh_fail(err, MESH_E_PROTOCOL,
			                 "the packets of node %s cannot be read: use the meshctl of its version",
			                 f->node);
	return 0;
}

static int take_frame(struct session *s, const struct capture_frame *f, struct mesh_err *err)
{
	if (f->kind == CAPTURE_RECORDS)
		return take_records(s, f, err);

	if (f->kind == CAPTURE_GAP)
		tell_gap(s, f->node, "its tasks are not captured: ", f->body, f->size);
	else if (f->size)
		fprintf(stderr, "%.*s\n", (int)f->size, (const char *)f->body);
	s->done = f->kind == CAPTURE_DONE;
	return 0;
}

static int take_frames(struct session *s, struct mesh_err *err)
{
	struct rd in = rd_of(buf_str(&s->in), s->in.len);
	struct capture_frame f;

	while (!s->done) {
		int rc = capture_frame_decode(&in, &f);
		if (rc < 0)
			return mesh_fail(err, rc,
			                 "the manager's answer cannot be read: use the meshctl of its version");
		if (!rc)
			break;
		rc = take_frame(s, &f, err);
		if (rc)
			return rc;
	}
	buf_consume(&s->in, s->in.len - rd_left(&in));
	return 0;
}

static int receive(struct session *s, struct mesh_err *err)
{
	ssize_t n = recv(s->sock, buf_reserve(&s->in, READ_BYTES), READ_BYTES, MSG_DONTWAIT);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (n <= 0)
		return mesh_fail(err, MESH_E_CLOSED,
		                 "the connection to the manager has ended, and the capture with it");
	s->in.len += (size_t)n;
	s->heard_ms = clock_mono_ms();
	return take_frames(s, err);
}

/* ---- the loop ---- */

static void send_byte(struct session *s, enum capture_input byte)
{
	(void)send(s->sock, &byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT); /* Reading reports a broken connection. */
	s->sent_ms = clock_mono_ms();
}

static void on_signal(int)
{
	int saved = errno;

	(void)eventfd_write(signal_fd, 1); /* The counter cannot be full. */
	errno = saved;
}

static int catch_signals(struct mesh_err *err)
{
	signal_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (signal_fd < 0)
		return mesh_fail(err, -errno, "eventfd");
	signal(SIGINT, on_signal);
	signal(SIGTERM, on_signal);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	return 0;
}

/* Programs such as timeout(1) send one signal twice, so those that come close together count once. */
static void count_signals(struct session *s)
{
	static int64_t last_ms;
	eventfd_t n;

	if (eventfd_read(signal_fd, &n) || (s->signals && clock_mono_ms() - last_ms < 100))
		return;
	s->signals++;
	last_ms = clock_mono_ms();
}

static void write_blocks(struct session *s)
{
	if (!s->output_error) {
		ssize_t n = output_write(&s->output, s->file.blocks.data + s->file.written, pcapng_waiting(&s->file));
		if (n < 0)
			s->output_error = (int)n;
		else
			pcapng_advance(&s->file, (size_t)n);
	}
	if (s->output_error)
		output_take_back(&s->output, pcapng_discard(&s->file));
}

static int run_once(struct session *s, struct mesh_err *err)
{
	bool waits = pcapng_waiting(&s->file) > 0, reads = !waits || s->stopping;
	int output = s->output_error ? -1 : s->output.fd;
	struct pollfd fds[] = { { .fd = reads ? s->sock : -1, .events = POLLIN },
		                { .fd = output, .events = waits ? POLLOUT : 0 },
		                { .fd = signal_fd, .events = POLLIN } };

	if (poll(fds, ARRAY_SIZE(fds), TICK_MS) < 0)
		return 0; /* A signal has come, and the next round finds it. */
	if (fds[2].revents)
		count_signals(s);
	if (fds[1].revents & (POLLERR | POLLHUP))
		s->output_error = -EPIPE;
	int rc = fds[0].revents ? receive(s, err) : 0;
	if (rc)
		return rc;
	write_blocks(s);

	if (!s->stopping && (s->signals || s->output_error)) {
		s->stopping = true;
		send_byte(s, CAPTURE_STOP);
	}
	if (clock_mono_ms() - s->sent_ms >= CAPTURE_ALIVE_MS)
		send_byte(s, CAPTURE_GO_ON);
	if (!reads)
		s->heard_ms = clock_mono_ms();
	if (reads && !fds[0].revents && clock_mono_ms() - s->heard_ms > CAPTURE_SILENT_MS)
		return mesh_fail(err, MESH_E_TIMEOUT,
		                 "the manager has not answered for %" PRId64 " s, so the capture ends",
		                 CAPTURE_SILENT_MS / 1000);
	if (s->signals > 1 && !s->done)
		return mesh_fail(err, MESH_E_CLOSED, "the nodes' last packets and counts were not awaited");
	return 0;
}

static void write_rest(struct session *s)
{
	write_blocks(s);
	while (pcapng_waiting(&s->file) && s->signals < 2) {
		struct pollfd fds[] = { { .fd = s->output.fd, .events = POLLOUT },
			                { .fd = signal_fd, .events = POLLIN } };
		if (!poll(fds, ARRAY_SIZE(fds), s->signals ? LAST_WRITE_MS : -1))
			break;
		count_signals(s);
		write_blocks(s);
	}
	output_take_back(&s->output, pcapng_discard(&s->file));
}

static void print_counts(const struct session *s)
{
	uint64_t packets = 0, dropped = 0;

	VEC_EACH(&s->file.interfaces, typeof(struct pcapng_interface *), at) {
		const struct pcapng_interface *i = *at;
		if (s->file.interfaces.len > 1)
			fprintf(stderr, "%s: %" PRIu64 " captured, %" PRIu64 " dropped\n", i->name, i->packets,
			        i->dropped);
		packets += i->packets;
		dropped += i->dropped;
	}
	fprintf(stderr, "%" PRIu64 " packet%s captured, %" PRIu64 " dropped\n", packets, packets == 1 ? "" : "s",
	        dropped);
}

static int check_result(const struct session *s, struct mesh_err *err)
{
	CLEAN_BUF struct buf nodes = { 0 };

	if (s->output_error && s->output_error != -EPIPE)
		return mesh_fail(err, s->output_error, "cannot write %s", s->output.path ?: "the packets");
	if (!s->missing.n)
		return 0;
	strs_put(&nodes, &s->missing, ", ");
	return mesh_fail(err, MESH_E_CLOSED, "the capture is incomplete: it may lack packets of tasks on %s",
	                 buf_str(&nodes));
}

static int record(struct session *s, const char *service, struct mesh_err *err)
{
	pcapng_init(&s->file);
	s->heard_ms = s->sent_ms = clock_mono_ms();
	int rc = take_frames(s, err);
	while (!rc && !s->done)
		rc = run_once(s, err);
	close(TAKE_FD(s->sock));

	/* libpcap refuses a file without an interface. */
	if (!s->file.interfaces.len)
		(void)pcapng_interface(&s->file, "", service);
	pcapng_finish(&s->file, (uint64_t)clock_wall_ns());
	write_rest(s);
	print_counts(s);
	return rc ? rc : check_result(s, err);
}

/* ---- the command ---- */

/* As in tcpdump, the filter may be several arguments. */
static int make_body(const struct cli *c, struct buf *body, struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_BUF struct buf program = { 0 };

	strs_put(&text, &(struct str_list){ c->args + 1, (size_t)c->nargs - 1 }, " ");
	int rc = text.len ? capture_filter_compile(buf_str(&text), &program, err) : 0;
	if (rc)
		return rc;

	buf_puts(body, "{\"Filter\":\"");
	base64_encode(body, buf_str(&program), program.len);
	buf_puts(body, "\"}");
	return 0;
}

static int request(struct cli *c, struct session *s, struct buf *body, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(c->args[0]);
	CLEAN_FREE char *path = xasprintf("/_mesh/services/%s/capture", name);
	struct http_request req = { .method = "POST",
		                    .path = path,
		                    .body = buf_str(body),
		                    .body_len = body->len,
		                    .upgrade = true,
		                    .timeout_ms = ANSWER_MS };

	ssh_outlast_interrupt();
	int rc = api_get(c, NULL, err, "/services/%s", name);
	if (rc)
		return service_suggest(c, c->args[0], rc, err);
	rc = api_stream(c, &req, err);
	if (rc == MESH_E_NOT_FOUND)
		return mesh_wrap(err, rc, "this manager cannot capture, so upgrade its meshd or ask another");
	if (rc)
		return rc;

	buf_put(&s->in, c->http->ready.data, c->http->ready.len);
	s->sock = http_take(c->http, &s->in);
	return 0;
}

static int capture(struct cli *c, struct session *s, struct mesh_err *err)
{
	CLEAN_BUF struct buf body = { 0 };

	int rc = make_body(c, &body, err);
	if (rc)
		return rc;
	rc = output_open(&s->output, flag_str(c, "write"), err);
	if (rc)
		return rc;
	rc = request(c, s, &body, err);
	if (rc)
		return rc;
	rc = catch_signals(err);
	if (rc)
		return rc;
	rc = output_begin(&s->output, err);
	return rc ? rc : record(s, c->args[0], err);
}

static int run_capture(struct cli *c, struct mesh_err *err)
{
	struct session s = { .sock = -1 };
	int rc = capture(c, &s, err);
	int closed = output_close(&s.output);

	mesh_clean_close(&s.sock);
	pcapng_fini(&s.file);
	strs_clear(&s.missing);
	buf_fini(&s.in);
	return !rc && closed ? mesh_fail(err, closed, "cannot write %s", s.output.path) : rc;
}

static const struct flag flags[] = {
	{ "write", 'w', F_STR, "FILE", NULL, "Write to this file (default: standard output)" },
};

const struct command cmd_capture = {
	.name = "capture",
	.usage = "SERVICE [FILTER]",
	.summary = "Record the packets of a service's tasks as pcapng",
	.more = "Each task is an interface of the file, on whichever node it runs. Tasks that start later are\n"
		"added. FILTER is a filter of tcpdump (man pcap-filter). Ctrl-C ends the capture.\n"
		"\n"
		"If the reader is slow, packets are dropped and counted; the service does not wait for it.\n"
		"The exit status is 1 if a node or a task could not be captured. Ask a manager.",
	FLAGS(flags),
	.run = run_capture,
	.min = 1,
	.max = -1,
	.comp = "service",
	.example = "  meshctl capture -w db.pcapng db 'tcp port 5432'\n"
		   "  meshctl capture web | wireshark -k -i -\n"
		   "  meshctl capture web udp | tcpdump -nr -",
};
