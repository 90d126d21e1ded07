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

#define USER 65531 /* has no account, and is not uacme's, so neither sees the other's keys */
#define HOME "dns"
#define RECORD_MAX 300

/*
 * Takes PROVIDER, add or rm, RECORD and VALUE. The scripts need the functions of acme.sh, which runs its arguments as a
 * command when it has defined them.
 */
static const char provider_script[] = "mesh_fail() { echo \"" ACME_PROGRAM ": $1\"; exit $2; }\n"
				      "mesh_main=$(command -v acme.sh) ||\n"
				      "  mesh_fail 'DNS providers need the package acme.sh on every manager' 127\n"
				      "mesh_scripts=$(dirname \"$(readlink -f \"$mesh_main\")\")/dnsapi\n"
				      "mesh_name=dns_${1#dns_} mesh_verb=$2 mesh_record=$3 mesh_value=$4\n"
				      "[ -f \"$mesh_scripts/$mesh_name.sh\" ] ||\n"
				      "  mesh_fail \"there is no DNS provider $1: see $mesh_scripts\" 1\n"
				      "export HOME=. TMPDIR=. LE_WORKING_DIR=. DOMAIN_CONF=./domain.conf\n"
				      "touch account.conf domain.conf\n"
				      "set -- _initpath\n"
				      ". \"$mesh_main\"\n"
				      ". \"$mesh_scripts/$mesh_name.sh\"\n"
				      "\"${mesh_name}_$mesh_verb\" \"$mesh_record\" \"$mesh_value\"\n";

static bool is_program(const struct record_setter *by)
{
	return *by->name == '/';
}

static void put_variables(char *lines)
{
	for (char *line; (line = strsep(&lines, "\n"));)
		acme_must(!*line || !putenv(line), "set a variable");
}

static int call(const struct record_setter *by, bool sets, const char *host, const char *value)
{
	char record[RECORD_MAX];
	pid_t self = getpid(), pid = fork();
	acme_must(pid >= 0, "start a program");
	if (pid)
		return acme_wait_for(pid);
	snprintf(record, sizeof(record), "_acme-challenge.%s%s", host, is_program(by) ? "." : "");
	acme_must(!chdir(is_program(by) ? "/" : HOME) && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0, "redirect a program");
	if (is_program(by)) {
		acme_end_with(self);
		put_variables(by->variables);
		execl(by->name, by->name, sets ? "present" : "cleanup", record, value, (char *)NULL);
	} else {
		acme_become(USER, self);
		put_variables(by->variables);
		execl("/bin/sh", "sh", "-c", provider_script, "sh", by->name, sets ? "add" : "rm", record, value,
		      (char *)NULL);
	}
	acme_fail("cannot start %s: %s", by->name, strerror(errno));
}

void record_set(const struct record_setter *by, const char *host, const char *value)
{
	acme_must(is_program(by) || (!mkdir(HOME, 0700) && !lchown(HOME, USER, USER)),
	          "make a folder for the DNS provider");
	int status = call(by, true, host, value);
	if (status)
		acme_blame(is_program(by)  ? CAUSE_DNS_PROGRAM
		           : status == 127 ? CAUSE_DNS_NO_SCRIPTS
		                           : CAUSE_DNS_PROVIDER);
	if (status && is_program(by))
		acme_fail("%s present _acme-challenge.%s. has ended with status %d", by->name, host, status);
	if (status)
		acme_fail("the DNS provider %s has not set _acme-challenge.%s; the leader's log has its reason",
		          by->name, host);
	sleep(by->wait_s);
}

bool record_remove(const struct record_setter *by, const char *host, const char *value)
{
	return !call(by, false, host, value);
}
