/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The program in the walk's tasks: an HTTP server with a thread for each connection, a job, or a worker. Each answer
 * begins with the line "HOSTNAME RELEASE". With $CODE, that line ends with the text of the file "main" in that directory.
 *
 *   GET  /, /slow              nothing more; /slow takes 300 ms
 *   GET  /health, /ready       503 while the program is told to be sick, or unready
 *   POST /rows/ID              stores a row in $ROWS. With $PEERS, most of them must be healthy
 *   GET  /rows                 all rows
 *   ANY  /via/HOST:PORT/PATH   the answer of that server, or 502. HOST may be a list, with commas
 *   GET  /try/HOST:PORT/PATH   "passed" or "refused"
 *   KEEP ...                   has no headers, and keeps the connection: the answer to each line is "HOSTNAME"
 *
 * A datagram to the same port is answered with "HOSTNAME" at once, and again after 40 s. The port 100 above it, which no stack
 * publishes, serves HTTP too. Each request has the marker in a header, and so has each answer. The other answers end with it.
 *
 * A file in /tmp gives an order for as long as it exists: hang, fail, sick, unready, crash.
 * Environment: RELEASE, PORT (8000), START_MS, EXIT (the status with which it ends at once), LOG (a file for its starts).
 */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define CALL_S 8
#define SHORT_CALL_S 1
#define JOB_TRIES 90
#define COMMAND_AFTER_S 40
#define PRIVATE_PORT_OFFSET 100
#define MARKER "secret-k7Qm2" /* as in secrecy.py */
#define HEADERS "Connection: close\r\nMarker: " MARKER "\r\n"

static char hostname[64];
static atomic_int open_requests;

static const char *env(const char *name, const char *otherwise)
{
	const char *value = getenv(name);
	return value ? value : otherwise;
}

static bool told(const char *order)
{
	char path[32];
	snprintf(path, sizeof(path), "/tmp/%s", order);
	return access(path, F_OK) == 0;
}

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

static void copy(FILE *from, FILE *to)
{
	char block[4096];
	for (size_t n; (n = fread(block, 1, sizeof(block), from));)
		fwrite(block, 1, n, to);
}

static bool append(const char *path, const char *line)
{
	int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
	if (fd < 0)
		return false;

	bool written = dprintf(fd, "%s\n", line) == (int)strlen(line) + 1;
	return close(fd) == 0 && written;
}

/* Reads the header lines of a request or an answer. Returns its Content-Length, 0 without one, or -1 if it ends early. */
static long read_headers(FILE *in)
{
	long length = 0;
	for (char line[1024]; fgets(line, sizeof(line), in);) {
		if (!strcmp(line, "\r\n"))
			return length;
		if (!strncasecmp(line, "content-length:", 15))
			length = atol(line + 15);
	}
	return -1;
}

/* Connects to the first address of the name. Returns -1 after it has written the reason. */
static int dial(const char *host, const char *port, int seconds, FILE *out)
{
	struct addrinfo *found;
	int rc = getaddrinfo(host, port, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found);
	if (rc) {
		fprintf(out, "lookup of %s: %s\n", host, gai_strerror(rc));
		return -1;
	}

	struct timeval limit = { .tv_sec = seconds };
	int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
	if (connect(fd, found->ai_addr, found->ai_addrlen)) {
		fprintf(out, "connection to %s: %s\n", host, errno == EINPROGRESS ? "timed out" : strerror(errno));
		close(fd);
		fd = -1;
	}
	freeaddrinfo(found);
	return fd;
}

/* A client of a clustered program knows all members. It begins with another one each time, and waits only briefly for each. */
static int dial_any(char *hosts, const char *port, int seconds, FILE *out)
{
	static atomic_uint turn;
	char *listed[8], *rest;
	unsigned n = 0, first = turn++;
	for (char *host = strtok_r(hosts, ",", &rest); host && n < 8; host = strtok_r(NULL, ",", &rest))
		listed[n++] = host;

	int fd = -1;
	for (unsigned i = 0; i < n && fd < 0; i++)
		fd = dial(listed[(first + i) % n], port, n > 1 ? SHORT_CALL_S : seconds, out);
	if (fd >= 0)
		setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ .tv_sec = seconds }, sizeof(struct timeval));
	return fd;
}

/* Sends a request to HOST:PORT/PATH, and writes the body of the answer. Returns its status. */
static int call(const char *method, const char *url, int seconds, FILE *out)
{
	char host[128], port[8], path[512], line[256];
	if (sscanf(url, "%127[^:]:%7[0-9]%511s", host, port, path) != 3)
		return 400;
	int fd = dial_any(host, port, seconds, out);
	if (fd < 0)
		return 502;

	dprintf(fd, "%s %s HTTP/1.1\r\nHost: %s\r\n" HEADERS "Content-Length: 0\r\n\r\n", method, path, host);
	FILE *in = fdopen(fd, "r");
	int status = 0;
	long left = -1;
	errno = 0;
	if (fgets(line, sizeof(line), in) && sscanf(line, "HTTP/%*s %d", &status) == 1)
		left = read_headers(in);
	for (int c; left > 0 && (c = getc(in)) != EOF; left--)
		putc(c, out);
	if (left) {
		fprintf(out, "no whole answer from %s: %s\n", host, errno ? strerror(errno) : "closed");
		status = 502;
	}
	fclose(in);
	return status;
}

/* Returns the body of a successful answer, which the caller frees, or NULL. */
static char *fetch(const char *method, const char *url, int seconds)
{
	char *body;
	size_t size;
	FILE *out = open_memstream(&body, &size);
	int status = call(method, url, seconds, out);
	fclose(out);

	if (status == 200)
		return body;
	free(body);
	return NULL;
}

static bool answers(const char *url)
{
	char *body = fetch("GET", url, SHORT_CALL_S);
	bool answered = body != NULL;
	free(body);
	return answered;
}

static bool most_peers_are_healthy(void)
{
	char peers[256], url[128], *rest;
	int all = 0, healthy = 0;
	snprintf(peers, sizeof(peers), "%s", env("PEERS", ""));
	for (char *peer = strtok_r(peers, ",", &rest); peer; peer = strtok_r(NULL, ",", &rest), all++) {
		snprintf(url, sizeof(url), "%s:8000/health", peer);
		healthy += strcmp(peer, hostname) ? answers(url) : !told("sick");
	}
	return !all || 2 * healthy > all;
}

static int store_row(const char *id, FILE *out)
{
	/* The peers are asked in turn, so one round may miss both the member that comes and the one that goes. */
	bool quorum = false;
	for (int round = 0; round < 2 && !quorum; round++)
		quorum = most_peers_are_healthy();
	if (!quorum) {
		fputs("no quorum\n", out);
		return 503;
	}

	if (append(env("ROWS", ""), id))
		return 200;
	fprintf(out, "the row was not stored: %s\n", strerror(errno));
	return 500;
}

static int list_rows(FILE *out)
{
	FILE *rows = fopen(env("ROWS", ""), "re");
	if (!rows)
		return errno == ENOENT ? 200 : 500;

	copy(rows, out);
	fclose(rows);
	return 200;
}

/* It is read for each request, as PHP's code is. */
static void put_code(FILE *out)
{
	char path[256];
	snprintf(path, sizeof(path), "%s/main", env("CODE", ""));
	FILE *code = fopen(path, "re");
	if (!code) {
		fputs(" code/none", out);
		return;
	}

	putc(' ', out);
	copy(code, out);
	fclose(code);
}

/* Python leaves such a file beside its code. */
static bool leave_cache(void)
{
	char path[256];
	snprintf(path, sizeof(path), "%s/__pycache__", env("CODE", ""));
	if (mkdir(path, 0755) && errno != EEXIST)
		return false;

	snprintf(path, sizeof(path), "%s/__pycache__/main.pyc", env("CODE", ""));
	return append(path, "compiled");
}

static int respond(const char *method, const char *path, FILE *out)
{
	const char *rest;
	while (told("hang"))
		usleep(100000);
	fprintf(out, "%s %s", hostname, env("RELEASE", "0"));
	if (getenv("CODE"))
		put_code(out);
	putc('\n', out);

	if (!strcmp(path, "/health"))
		return told("sick") ? 503 : 200;
	if (!strcmp(path, "/ready"))
		return told("unready") ? 503 : 200;
	if (told("fail"))
		return 500;
	if (!strcmp(path, "/"))
		return 200;
	if (!strcmp(path, "/slow")) {
		usleep(300000);
		return 200;
	}
	if (!strcmp(path, "/rows"))
		return list_rows(out);
	if ((rest = after(path, "/rows/")))
		return store_row(rest, out);
	if ((rest = after(path, "/via/")))
		return call(method, rest, CALL_S, out);
	if ((rest = after(path, "/try/"))) {
		fputs(answers(rest) ? "passed\n" : "refused\n", out);
		return 200;
	}
	return 404;
}

/* The program does not wait for such a connection when it ends. */
static void keep_connection(FILE *in)
{
	char line[64];
	open_requests--;
	setsockopt(fileno(in), SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ 0 }, sizeof(struct timeval));
	do
		dprintf(fileno(in), "%s " MARKER "\n", hostname);
	while (fgets(line, sizeof(line), in));
	fclose(in);
}

static void *serve_connection(void *arg)
{
	FILE *in = arg;
	char line[1024], method[8], path[512], *body;
	size_t size;

	bool has_line = fgets(line, sizeof(line), in);
	if (has_line && after(line, "KEEP ")) {
		keep_connection(in);
		return NULL;
	}

	if (has_line && sscanf(line, "%7s %511s", method, path) == 2 && read_headers(in) == 0) {
		FILE *out = open_memstream(&body, &size);
		int status = respond(method, path, out);
		fclose(out);
		dprintf(fileno(in), "HTTP/1.1 %d -\r\n" HEADERS "Content-Length: %zu\r\n\r\n%s", status, size, body);
		free(body);
	}
	fclose(in);
	open_requests--;
	return NULL;
}

static void accept_all(int listener)
{
	for (int fd; (fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;) {
		pthread_t thread;
		struct timeval limit = { .tv_sec = CALL_S };
		setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
		open_requests++;
		if (pthread_create(&thread, NULL, serve_connection, fdopen(fd, "r")))
			abort();
		pthread_detach(thread);
	}
}

struct device {
	int fd;
	struct sockaddr_in6 at;
};

static void *serve_device(void *arg)
{
	struct device *d = arg;
	char text[sizeof(hostname) + sizeof(MARKER)];
	int length = snprintf(text, sizeof(text), "%s " MARKER, hostname);

	sendto(d->fd, text, length, 0, (struct sockaddr *)&d->at, sizeof(d->at));
	sleep(COMMAND_AFTER_S);
	sendto(d->fd, text, length, 0, (struct sockaddr *)&d->at, sizeof(d->at));
	free(d);
	return NULL;
}

static void receive_all(int fd)
{
	struct device from = { .fd = fd };
	char byte;
	while (recvfrom(fd, &byte, 1, 0, (struct sockaddr *)&from.at, &(socklen_t){ sizeof(from.at) }) >= 0) {
		pthread_t thread;
		struct device *d = malloc(sizeof(*d));
		if (!d)
			abort();

		*d = from;
		if (pthread_create(&thread, NULL, serve_device, d))
			abort();
		pthread_detach(thread);
	}
}

static int open_port(int type, int port)
{
	struct sockaddr_in6 at = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
	int fd = socket(AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
	if (bind(fd, (struct sockaddr *)&at, sizeof(at)) || (type == SOCK_STREAM && listen(fd, 128))) {
		perror("listen");
		exit(1);
	}
	return fd;
}

/* On SIGTERM it finishes the requests that it has. */
static int serve(void)
{
	sigset_t term;
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, NULL);
	struct pollfd waits[4] = { { signalfd(-1, &term, SFD_CLOEXEC), POLLIN } };
	if (poll(waits, 1, atoi(env("START_MS", "0"))))
		return 0;

	int port = atoi(env("PORT", "8000"));
	int datagrams = open_port(SOCK_DGRAM, port);
	int private_listener = open_port(SOCK_STREAM, port + PRIVATE_PORT_OFFSET);
	int listener = open_port(SOCK_STREAM, port);
	waits[1] = (struct pollfd){ datagrams, POLLIN };
	waits[2] = (struct pollfd){ private_listener, POLLIN };
	waits[3] = (struct pollfd){ listener, POLLIN };

	while (!waits[0].revents) {
		poll(waits, 4, 200);
		if (told("crash"))
			_exit(4);
		receive_all(datagrams);
		accept_all(private_listener);
		accept_all(listener);
	}
	close(listener);
	while (open_requests)
		usleep(10000);
	return 0;
}

/* Gets the id of a row from the server $CUSTOMER, stores it at $STORE, and tells the customer which member has taken it. */
static bool store_for_customer(void)
{
	char url[512];
	char *id = fetch("GET", env("CUSTOMER", ""), CALL_S);
	if (!id)
		return false;

	snprintf(url, sizeof(url), "%s/rows/%s", env("STORE", ""), id);
	char *member = fetch("POST", url, CALL_S);
	bool stored = member != NULL;
	if (stored) {
		snprintf(url, sizeof(url), "%s/%s/%.*s", env("CUSTOMER", ""), id, (int)strcspn(member, " "), member);
		free(fetch("POST", url, CALL_S));
	}
	free(member);
	free(id);
	return stored;
}

static void end_job(int signal_number)
{
	_exit(128 + signal_number);
}

static int run_job(void)
{
	signal(SIGTERM, end_job);
	for (int tries = 0; tries < JOB_TRIES; tries++) {
		if (store_for_customer())
			return 0;
		sleep(1);
	}
	fputs("the row was not stored\n", stderr);
	return 1;
}

/* A worker listens on no port. It tells the server $EMPLOYER again and again that it runs. */
[[noreturn]] static void work(void)
{
	char url[512];
	snprintf(url, sizeof(url), "%s/%s", env("EMPLOYER", ""), hostname);
	signal(SIGTERM, end_job);
	for (;;) {
		free(fetch("POST", url, SHORT_CALL_S));
		usleep(200000);
	}
}

int main(void)
{
	signal(SIGPIPE, SIG_IGN);
	gethostname(hostname, sizeof(hostname) - 1);
	if (getenv("EXIT")) {
		fputs("this release cannot start\n", stderr);
		return atoi(env("EXIT", ""));
	}
	if (getenv("LOG") && !append(env("LOG", ""), "started")) {
		perror("log");
		return 1;
	}
	if (getenv("CODE") && !leave_cache()) {
		perror("cache");
		return 1;
	}
	if (getenv("EMPLOYER"))
		work();
	return getenv("CUSTOMER") ? run_job() : serve();
}
