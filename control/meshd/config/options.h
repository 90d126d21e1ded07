/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: meshd's options: from the command line, else from the environment, else from the configuration file. Strings are
 *       borrowed from these; lists live as long as the process.
 */
#pragma once

#include <limits.h>

#include <stdint.h>

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/os/log.h"
#include "control/agent/oci/engine_socket.h"
#include "control/model/objects/common.h"

#define CONFIG_FILE "/etc/mesh/meshd.conf"
#define OPTION_ROWS 34

/* With less free space than this, a disk is nearly full. */
struct min_free {
	bool given;       /* false: it follows from the disk's size */
	unsigned percent; /* 0: bytes counts */
	uint64_t bytes;   /* 0: no disk is ever nearly full */
};
struct options {
	const char *config;            /* path of the configuration file; "": none */
	const char *name;              /* prefix of kernel-visible names and cgroups */
	const char *state, *run;       /* persistent; removed at reboot */
	char verbatim_state[PATH_MAX]; /* state as the configuration has it, with quotes and comment; may be empty */
	const char *socket;            /* path of the API socket */
	enum engine_socket_mode engine_socket;
	const char *hostname;
	const char *advertise_addr; /* NULL: the address of the default route's link */
	const char *data_plane;     /* "auto", "ebpf", "nft" */
	const char *forwarding;     /* "auto", "own", "all" */
	bool xdp;                   /* also use XDP on links whose driver has it */
	bool tcp_shortcut;
	uint32_t flows;         /* entries of each flow table, 0 = default */
	int64_t key_lifetime_s; /* of WireGuard's keys; 0: they stay */
	struct min_free min_free;
	int64_t keep_images_ns;       /* after nothing needs them; 0: for ever */
	struct str_list mirrors;      /* of Docker Hub: URLs without a slash at their end */
	bool public_acme;             /* the default ACME directory may be asked */
	const char *acme_dns_program; /* NULL: none */
	const char *runtime, *haproxy;
	const char *shim;
	const char *address_program; /* NULL: none */
	const char *metrics_addr;    /* NULL: off */
	enum log_level log_level;
	struct str_list api;       /* where users on other machines reach the API */
	struct str_list api_names; /* names of this machine for their clients */
	struct str_list plugin_dirs;
	uint64_t plugin_timeout_ms;
	struct str_list cdi_dirs;   /* none: the usual ones */
	bool purge;                 /* do not start: remove everything of this node */
	bool forget_cluster;        /* do not start: move the cluster's files aside */
	struct str_map labels;      /* engine.labels */
	struct md_resources offers; /* CPUs and memory are 0 unless an option sets them */
	uint8_t from[OPTION_ROWS];  /* which source gave each option */
};

/* Does the command line name the state directory? */
bool options_state_is_argument(const struct options *o);

/* One option. Parsing, --help, the manual page and the example of a configuration file read the table of them. */
struct option_row {
	const char *name, *arg;
	const char *value; /* the default; NULL: help tells it */
	const char *help;
	size_t at; /* offset of a string in struct options, if take is NULL */
	int (*take)(struct options *o, const char *text, struct mesh_err *err);
	bool many; /* may be repeated; its variable holds a list with commas */
};
extern const struct option_row option_rows[OPTION_ROWS];

#define OPTION_VARIABLE_MAX 48
/* The environment variable of an option: "log-level" has MESHD_LOG_LEVEL. */
void options_variable(const struct option_row *r, char out[OPTION_VARIABLE_MAX]);
void options_help(struct buf *out);
void options_manual(struct buf *out);
/* A configuration file that names all options and sets none. */
void options_example(struct buf *out);

/* 0: start the daemon. 1: --help, --version or the like was printed. Negative: invalid, see err. */
[[nodiscard]] int options_parse(struct options *o, int argc, char **argv, struct mesh_err *err);

/* Adds the hostname, labels and resources of the options to d. */
void options_describe(const struct options *o, struct md_node_description *d);
