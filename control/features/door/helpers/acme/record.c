/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/acme/record.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/features/door/helpers/acme/acme.h"
#include "control/features/door/helpers/acme/process.h"

#define USER 65531 /* This id has no account and is not uacme's, so neither user sees the other's keys. */
#define HOME "dns"
#define RECORD_MAX 300
#define EXIT_NO_SCRIPTS 127 /* provider_script exits with this code if it has not found acme.sh. */

enum action { ACTION_SET, ACTION_REMOVE };

static const char provider_script[] = {
#embed "provider.sh" suffix(, 0)
};

static bool is_program(const struct record_setter *setter)
{
	return *setter->name == '/';
}

static void put_variables(char *lines)
{
	while (lines) {
		char *line = strsep(&lines, "\n");
		if (*line)
			acme_must(!putenv(line), "set a variable");
	}
}

/* Runs the program or the provider's script, and returns its exit status. */
static int run_setter(const struct record_setter *setter, enum action action, const char *host, const char *value)
{
	pid_t parent = getpid();
	pid_t pid = fork();
	acme_must(pid >= 0, "start a program");
	if (pid)
		return acme_wait_for(pid);

	char record[RECORD_MAX];
	const char *dir = is_program(setter) ? "/" : HOME;
	snprintf(record, sizeof(record), "_acme-challenge.%s%s", host, is_program(setter) ? "." : "");
	acme_must(!chdir(dir) && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0, "redirect a program");

	if (is_program(setter)) {
		const char *verb = action == ACTION_SET ? "present" : "cleanup";
		acme_end_with(parent);
		put_variables(setter->variables);
		execl(setter->name, setter->name, verb, record, value, (char *)NULL);
	} else {
		const char *verb = action == ACTION_SET ? "add" : "rm";
		acme_become(USER, parent);
		put_variables(setter->variables);
		execl("/bin/sh", "sh", "-c", provider_script, "sh", setter->name, verb, record, value, (char *)NULL);
	}
	acme_fail("cannot start %s: %s", setter->name, strerror(errno));
}

[[noreturn]] static void fail_to_set(const struct record_setter *setter, const char *host, int status)
{
	if (is_program(setter)) {
		acme_blame(CAUSE_DNS_PROGRAM);
		acme_fail("%s present _acme-challenge.%s. has ended with status %d", setter->name, host, status);
	}

	acme_blame(status == EXIT_NO_SCRIPTS ? CAUSE_DNS_NO_SCRIPTS : CAUSE_DNS_PROVIDER);
	acme_fail("the DNS provider %s has not set _acme-challenge.%s; the leader's log has its reason", setter->name,
	          host);
}

void record_set(const struct record_setter *setter, const char *host, const char *value)
{
	if (!is_program(setter))
		acme_must(!mkdir(HOME, 0700) && !lchown(HOME, USER, USER), "make a folder for the DNS provider");

	int status = run_setter(setter, ACTION_SET, host, value);
	if (status)
		fail_to_set(setter, host, status);

	sleep(setter->wait_s);
}

bool record_remove(const struct record_setter *setter, const char *host, const char *value)
{
	return run_setter(setter, ACTION_REMOVE, host, value) == 0;
}
