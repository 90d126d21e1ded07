/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/compose/dialect.h"

#include "cli/compose/schema.h"

/* The keys of version 3.13, the last that docker stack has. */
#define STACK_KEYS "version services networks volumes secrets configs x-*"
#define STACK_SERVICE_KEYS                                                                                             \
	"build cap_add cap_drop cgroupns_mode cgroup_parent command configs container_name credential_spec "           \
	"depends_on "                                                                                                  \
	"deploy devices dns dns_search domainname entrypoint env_file environment expose external_links extra_hosts "  \
	"healthcheck hostname image init ipc isolation labels links logging mac_address network_mode networks "        \
	"oom_score_adj pid ports privileged read_only restart secrets security_opt shm_size stdin_open "               \
	"stop_grace_period stop_signal sysctls tmpfs tty ulimits user userns_mode volumes working_dir x-*"

static bool has_other_key(const struct cv *map, const char *keys)
{
	CV_EACH(cv_is(map, CV_MAP) ? map : NULL, it)
		if (!word_matches(keys, it->key))
			return true;
	return false;
}

static bool is_for_compose(const struct cv *service)
{
	const struct cv *files = cv_get(service, "env_file");

	CV_EACH(cv_is(files, CV_LIST) ? files : NULL, it)
		if (cv_is(it->v, CV_MAP))
			return true;
	return has_other_key(service, STACK_SERVICE_KEYS) || cv_is(cv_get(service, "depends_on"), CV_MAP);
}

bool only_compose_takes(const struct cv *root)
{
	const struct cv *services = cv_get(root, "services");

	CV_EACH(cv_is(services, CV_MAP) ? services : NULL, it)
		if (is_for_compose(it->v))
			return true;
	return has_other_key(root, STACK_KEYS);
}
