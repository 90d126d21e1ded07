/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the log drivers and their options, with Docker's names. A NULL driver, or one without a name, is json-file.
 * Pure:   no state.
 * Errors: MESH_E_INVALID names the option and says what it takes.
 */
#pragma once

#include "control/model/objects/common.h"

enum md_log_kind {
	MD_LOG_FLUENTD,
	MD_LOG_GELF,
	MD_LOG_JOURNALD,
	MD_LOG_JSON_FILE,
	MD_LOG_LOCAL,
	MD_LOG_NONE,
	MD_LOG_SYSLOG,
	MD_LOG_KIND_MAX
};
extern const char *const md_log_names[MD_LOG_KIND_MAX];
/* MD_LOG_KIND_MAX: there is no such driver. */
enum md_log_kind md_log_kind_of(const struct md_driver *d);
/* Does the driver send lines to a receiver? */
bool md_log_sends(enum md_log_kind kind);

/* The size at which the node's file is rotated, in bytes (0: never), and in *files how many are kept. */
int64_t md_log_limits(const struct md_driver *d, int *files);
/* "cache-" if the options of these limits begin with it, else "". */
const char *md_log_limits_prefix(const struct md_driver *d);

enum md_log_transport {
	MD_LOG_UDP,
	MD_LOG_TCP,
	MD_LOG_TLS,
	MD_LOG_UNIX,
	MD_LOG_UNIXGRAM,
	MD_LOG_UNIX_ANY /* a socket of either type */
};
enum md_syslog_format { MD_SYSLOG_LOCAL, MD_SYSLOG_RFC3164, MD_SYSLOG_RFC5424, MD_SYSLOG_RFC5424_MICRO };
enum md_gelf_compression { MD_GELF_GZIP, MD_GELF_ZLIB, MD_GELF_NONE };

/* Where and how a driver sends. */
struct md_log_receiver {
	enum md_log_kind kind;
	enum md_log_transport transport;
	char host[256]; /* a name, an address, or the path of a socket */
	uint16_t port;
	const char *ca, *cert, *key; /* paths, borrowed from the options; "": none */
	bool skip_verify;
	int64_t retry_ns;                        /* the first wait after a failure */
	int64_t write_ns, read_ns, reconnect_ns; /* 0: no limit */
	int facility;                            /* 0 to 23 */
	enum md_syslog_format format;
	enum md_gelf_compression compression;
	int level; /* of the compression */
	bool ack, sub_second;
};
/* For a driver that sends. */
[[nodiscard]] int md_log_receiver_parse(const struct md_driver *d, struct md_log_receiver *out, struct mesh_err *err);

/* Does Docker's driver have the option? */
bool md_log_option_known(const struct md_driver *d, const char *key);
/* Is it one that asks for something which nodes do not do? */
bool md_log_option_ignored(const struct md_driver *d, const char *key);
/* Can a node run a container with this driver? Faults in the options of json-file and local do not prevent that. */
[[nodiscard]] int md_log_usable(const struct md_driver *d, struct mesh_err *err);
/* Adds a sentence to faults for each reason to refuse the driver in a new spec. */
void md_log_faults(const struct md_driver *d, struct str_list *faults);
