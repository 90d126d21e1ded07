/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: sets and removes the TXT record of a challenge, by a provider's script of acme.sh or by the machine's program. */
#pragma once

struct record_setter {
	const char *name; /* This is the name of a provider, or the path of a program. */
	char *variables;  /* Each line has the form NAME=VALUE. */
	unsigned wait_s;  /* The order waits this long after the record is set. */
};
/* The process ends if the record cannot be set. A provider gets a folder in the working directory. */
void record_set(const struct record_setter *setter, const char *host, const char *value);
bool record_remove(const struct record_setter *setter, const char *host, const char *value);
