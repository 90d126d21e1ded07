/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Older nodes, stores of lower levels and the Engine API have texts without causes. These tables know those texts. */
#include <string.h>

#include "base/core/cause.h"
#include "base/core/mem.h"

static const struct cause_rule of_task[] = {
	{ "unhealthy container", CAUSE_UNHEALTHY },
	{ "^task: non-zero exit", CAUSE_EXIT },
	{ "^waits for volume|^waits for folder", CAUSE_AWAITS_VOLUME },
	{ "^waiting for /", CAUSE_AWAITS_PATH },
	{ "^waiting for a volume plugin", CAUSE_AWAITS_PLUGIN },
	{ "no free address on", CAUSE_AWAITS_LAN_ADDRESS },
	{ "^secret ", CAUSE_SECRET },
	{ "^config ", CAUSE_CONFIG },
	{ ": HTTP status 5", CAUSE_REGISTRY_ERROR },
	{ "no space left|disk is full|disk quota", CAUSE_DISK_FULL },
	{ "bind source path does not exist", CAUSE_BIND_SOURCE },
	{ "see meshctl volume ls", CAUSE_VOLUME_COPY },
	{ "invalid mount|cannot mount|mounts of type|subpath|^volume ", CAUSE_MOUNT },
	{ "unauthorized|access denied", CAUSE_REGISTRY_LOGIN },
	{ "toomanyrequests", CAUSE_REGISTRY_LIMIT },
	{ "specified platform|no matching manifest", CAUSE_PLATFORM },
	{ "certificate|SSL|TLS", CAUSE_REGISTRY_TLS },
	{ "(registry ", CAUSE_REGISTRY_UNREACHABLE },
	{ "^No such image|^cannot pull|invalid reference", CAUSE_NO_IMAGE },
	{ "capability", CAUSE_CAPABILITY },
	{ "^unable to find|^uids and gids", CAUSE_USER },
	{ "^no command specified", CAUSE_NO_COMMAND },
	{ "^the working directory", CAUSE_WORKDIR },
	{ "log driver", CAUSE_LOG_DRIVER },
	{ "^invalid stop signal", CAUSE_STOP_SIGNAL },
	{ "cannot limit", CAUSE_LIMITS },
	{ NULL, CAUSE_OTHER },
};

enum cause legacy_task_cause(const char *err, const char *message, const char *image)
{
	if (text_has_any(message, "until it listens"))
		return CAUSE_AWAITS_LISTENER;
	if (streq(message, "node removed"))
		return CAUSE_NODE_REMOVED;
	if (!err || !*err)
		return CAUSE_NONE;
	if (starts_with(err, "starting container failed"))
		return cause_of_runtime(err);

	/* Only a pull's error has the image's name, before the words of the registry. */
	CLEAN_FREE char *text = xstrdup(err), *name = xstrndup(image, strcspn(image, "@"));
	char *at = text_has_any(err, "^No such image: |^cannot pull |^pull access denied for ")
	                   ? strstr(text + strlen("cannot pull"), name)
	                   : NULL;
	if (at)
		memset(at, '_', strlen(name));

	enum cause cause = cause_by_rules(text, of_task);
	if (cause == CAUSE_EXIT && strstr(err, "out of memory"))
		return CAUSE_OUT_OF_MEMORY;
	return cause == CAUSE_AWAITS_VOLUME && strstr(err, "which is moving") ? CAUSE_AWAITS_MOVE : cause;
}

enum cause legacy_driver_cause(const char *driver)
{
	static const struct cause_rule rules[] = {
		{ "(the verifier refuses ", CAUSE_BPF_VERIFIER },
		{ "^nft: as configured", CAUSE_NFT_CONFIGURED },
		{ "^nft: eBPF does not start", CAUSE_BPF_REFUSED },
		{ "^nft: no eBPF (eBPF needs CAP", CAUSE_BPF_RIGHTS },
		{ "^nft", CAUSE_BPF_LACKING },
		{ NULL, CAUSE_NONE },
	};
	return cause_by_rules(driver, rules);
}

enum cause legacy_certificate_cause(const char *error)
{
	static const struct cause_rule rules[] = {
		{ "rateLimited:", CAUSE_ACME_LIMIT },
		{ "was interrupted", CAUSE_ACME_INTERRUPTED },
		{ "acme-dns-program", CAUSE_DNS_NO_PROVIDER },
		{ "is switched off", CAUSE_ACME_OFF },
		{ "a staging server", CAUSE_ACME_STAGING },
		{ "package acme.sh", CAUSE_DNS_NO_SCRIPTS },
		{ "DNS provider", CAUSE_DNS_PROVIDER },
		{ "TXT", CAUSE_DNS_RECORD },
		{ "is not installed", CAUSE_ACME_NO_CLIENT },
		{ "SSL peer certificate|CA cert", CAUSE_ACME_TLS },
		{ "the call to", CAUSE_ACME_UNREACHABLE },
		{ "invalidContact:|unsupportedContact:", CAUSE_ACME_CONTACT },
		{ "external account|externalAccountRequired:", CAUSE_ACME_BINDING },
		{ "caa:", CAUSE_ACME_CAA },
		{ "rejectedIdentifier:", CAUSE_ACME_NAME },
		{ "_acme-challenge.", CAUSE_DNS_PROGRAM },
		{ "dns:|connection:|unauthorized:|incorrectResponse:", CAUSE_ACME_CHALLENGE },
		{ NULL, CAUSE_OTHER },
	};
	return cause_by_rules(error, rules);
}

/* Docker's engine has the same texts. They begin with no name of a user. */
enum cause legacy_api_cause(const char *message)
{
	static const struct cause_rule rules[] = {
		{ "^page not found", CAUSE_NO_ROUTE },
		{ "^No such image|^image with reference ", CAUSE_NO_IMAGE },
		{ "^The swarm does not have a leader", CAUSE_NO_LEADER },
		{ "^This node is not a swarm manager", CAUSE_NOT_MANAGER },
		{ "^update out of sequence", CAUSE_OUT_OF_SEQUENCE },
		{ "^only updates to Labels are allowed: the content of", CAUSE_CONTENT_DIFFERS },
		{ "^only updates to Labels are allowed", CAUSE_IMMUTABLE },
		{ "the tasks of a pod stay together|its tasks stay with their volumes", CAUSE_TASKS_STAY },
		{ NULL, CAUSE_OTHER },
	};
	const char *rest = starts_with(message, "rpc error: ") ? strstr(message, " desc = ") : NULL;
	return cause_by_rules(rest ? rest + strlen(" desc = ") : message, rules);
}

bool legacy_check_is_late(const char *output)
{
	return text_has_any(output, "exceeded timeout");
}

bool legacy_is_rolled_back(const char *text)
{
	return strstr(text, "rolled back");
}

bool legacy_awaits_report(const char *message)
{
	return streq(message, "waiting for its node to say what became of it");
}

bool legacy_is_idle_label(const char *warning)
{
	return strstr(warning, " has no effect as ");
}

char *legacy_task_subject(enum cause cause, const char *err)
{
	const char *at;

	switch (cause) {
	case CAUSE_MOUNT:
		return xstrdup(err); /* The mount's source or target may be anywhere in it. */
	case CAUSE_BIND_SOURCE:
		at = strchr(err, '/');
		return at ? xstrdup(at) : NULL;
	case CAUSE_CAPABILITY:
		at = strstr(err, "CAP_");
		return at ? xstrndup(at, strcspn(at, "\" ")) : NULL;
	case CAUSE_SECRET:
	case CAUSE_CONFIG:
		at = strchr(err, ' ');
		return at ? xstrndup(at + 1, strcspn(at + 1, ": ")) : NULL;
	default:
		return NULL;
	}
}

struct wait_parts legacy_wait_parts(const char *err, const char *message)
{
	struct wait_parts parts = { .fact_len = (uint32_t)strlen(err) };

	const char *advice = strstr(err, ". To ");
	if (advice) {
		parts.fact_len = (uint32_t)(advice - err);
		parts.advice_at = parts.fact_len + (uint32_t)strlen(". To ");
		parts.advises_forget = strstr(advice, "volume forget");
	}

	const char *detail = strstr(message, ": ");
	if (detail)
		parts.detail_at = (uint32_t)(detail + strlen(": ") - message);
	return parts;
}

enum cause legacy_node_cause(const char *message)
{
	return message && starts_with(message, "no heartbeat") ? CAUSE_NO_HEARTBEAT : CAUSE_OTHER;
}

bool legacy_update_blames(const char *message, const char *task)
{
	return strstr(message, task);
}

/* The text is "nft: eBPF does not start (REASON); cannot ...". */
char *legacy_driver_failure(const char *driver)
{
	const char *bracket = strchr(driver, '(');
	if (!bracket)
		return NULL;

	const char *why = bracket + 1;
	const char *end = strstr(why, "); cannot ");
	return end ? xstrndup(why, (size_t)(end - why)) : xstrdup(why);
}

enum cause legacy_outage_cause(const char *message)
{
	static const struct cause_rule rules[] = {
		{ "not a swarm manager", CAUSE_NOT_MANAGER },
		{ "leader", CAUSE_NO_LEADER },
		{ NULL, CAUSE_OTHER },
	};
	return cause_by_rules(message, rules);
}

bool legacy_wants_login(const char *message, const char *image)
{
	CLEAN_FREE char *text = xstrdup(message);

	/* The image's name does not count. A name of one bare word cannot be told from the registry's words. */
	if (strpbrk(image, "/:"))
		for (char *at = text; (at = strstr(at, image)); at += strlen(image))
			memset(at, '_', strlen(image));

	return text_has_any(text, "unauthorized|denied|authentication required|no basic auth");
}
