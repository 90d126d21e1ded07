/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/texts/task.h"

#include <string.h>

#include "base/core/mem.h"

static const struct cause_rule rules[] = {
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
	{ nullptr, CAUSE_NONE },
};

/* Returns a copy of the error without the image's name, which may contain any word. */
static char *without_image(const char *err, const struct md_task *t)
{
	char *text = xstrdup(err);
	const char *image = t->spec.container ? t->spec.container->image : nullptr;

	/* Only a pull's error has the name, before the words of the registry. */
	if (!image || !text_has_any(err, "^No such image: |^cannot pull |^pull access denied for "))
		return text;

	CLEAN_FREE char *name = xstrndup(image, strcspn(image, "@"));
	char *at = strstr(text + strlen("cannot pull"), name);
	if (at)
		memset(at, '_', strlen(name));
	return text;
}

static enum cause cause_of_error(const char *err, const struct md_task *t)
{
	if (starts_with(err, "starting container failed")) {
		enum cause cause = cause_of_runtime(err);
		return cause == CAUSE_OTHER ? CAUSE_NONE : cause;
	}

	CLEAN_FREE char *text = without_image(err, t);
	enum cause cause = cause_by_rules(text, rules);
	if (cause == CAUSE_EXIT && strstr(err, "out of memory"))
		return CAUSE_OUT_OF_MEMORY;
	if (cause == CAUSE_AWAITS_VOLUME && strstr(err, "which is moving"))
		return CAUSE_AWAITS_MOVE;
	return cause;
}

static enum cause cause_of(const struct md_task *t)
{
	const struct md_task_status *s = &t->status;

	/* Earlier leaders wrote only this message, and left the cause that the task had. */
	if (streq(s->message, "waiting for its node to say what became of it"))
		return CAUSE_AWAITS_REPORT;
	if (s->cause)
		return s->cause;
	if (text_has_any(s->message, "until it listens"))
		return CAUSE_AWAITS_LISTENER;
	if (streq(s->message, "node removed"))
		return CAUSE_NODE_REMOVED;
	return s->err ? cause_of_error(s->err, t) : CAUSE_NONE;
}

/* Returns a copy of the subject that only the error has, or nullptr. */
static char *missing_subject(const struct md_task_status *s)
{
	if (!s->err || !streq(s->subject, ""))
		return nullptr;

	if (s->cause == CAUSE_BIND_SOURCE) {
		const char *path = strchr(s->err, '/');
		return path ? xstrdup(path) : nullptr;
	}
	if (s->cause != CAUSE_SECRET && s->cause != CAUSE_CONFIG)
		return nullptr;

	/* The error is "secret NAME not found" or "config NAME: ...". */
	const char *space = strchr(s->err, ' ');
	size_t len = space ? strcspn(space + 1, ": ") : 0;
	return len ? xstrndup(space + 1, len) : nullptr;
}

/* Returns where the fact of a wait for a volume ends, if advice follows that no parts describe. */
static const char *unmarked_advice(const struct md_task_status *s)
{
	if (s->cause != CAUSE_AWAITS_VOLUME || s->parts || !s->err)
		return nullptr;
	return strstr(s->err, ". To ");
}

bool migrate_task_status_is_due(const struct md_task *t)
{
	CLEAN_FREE char *subject = missing_subject(&t->status);

	return subject || unmarked_advice(&t->status) || cause_of(t) != t->status.cause;
}

void migrate_task_status(struct md_task *t)
{
	struct md_task_status *s = &t->status;
	s->cause = cause_of(t);

	CLEAN_FREE char *subject = missing_subject(s);
	if (subject)
		str_set(&s->subject, subject);

	const char *advice = unmarked_advice(s);
	if (advice) {
		s->parts = XNEW(struct wait_parts);
		s->parts->fact_len = (uint32_t)(advice - s->err);
		s->parts->advice_at = s->parts->fact_len + (uint32_t)strlen(". To ");
		s->parts->advises_forget = strstr(advice, "volume forget");
	}
}
