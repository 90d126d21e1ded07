/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/refuse.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "control/helpers/shared/quote.h"

#define WHY_MAX 600

void refuse_client(int listener, const char *why)
{
	char text[8192], quoted[WHY_MAX * QUOTE_GROWTH], words[sizeof(quoted) + 64], answer[sizeof(words) + 128];
	const struct timeval patience = { .tv_sec = 1 };
	size_t len = 0;
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	if (fd < 0)
		return;

	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
	do {
		ssize_t n = recv(fd, text + len, sizeof(text) - 1 - len, 0);
		if (n <= 0)
			break;
		len += (size_t)n;
		text[len] = 0;
	} while (!strstr(text, "\r\n\r\n") && len < sizeof(text) - 1);

	snprintf(words, sizeof(words), "{\"message\":\"Cannot connect to the mesh daemon: %.*s\"}\n",
	         (int)quote_json(quoted, why, strnlen(why, WHY_MAX)), quoted);
	int n = snprintf(answer, sizeof(answer),
	                 "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
	                 "Connection: close\r\nContent-Length: %zu\r\n\r\n%s",
	                 strlen(words), strncmp(text, "HEAD ", 5) || !len ? words : "");
	if (len)
		(void)send(fd, answer, (size_t)n, MSG_NOSIGNAL);
	close(fd);
}
