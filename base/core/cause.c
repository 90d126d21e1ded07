/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/cause.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/core/mem.h"

bool text_has_any(const char *text, const char *parts)
{
	while (text && *parts) {
		size_t n = strcspn(parts, "|");
		CLEAN_FREE char *part = xstrndup(parts, n);
		if (*part == '^' ? !strncasecmp(text, part + 1, n - 1) : strcasestr(text, part) != NULL)
			return true;
		parts += n + (parts[n] == '|');
	}
	return false;
}

enum cause cause_by_rules(const char *text, const struct cause_rule *rules)
{
	while (rules->parts && !text_has_any(text, rules->parts))
		rules++;
	return rules->cause;
}

enum cause cause_in_output(const char *output)
{
	for (const char *at = output; (at = strstr(at, CAUSE_LINE)); at++)
		if (at == output || at[-1] == '\n')
			return (uint8_t)strtoul(at + strlen(CAUSE_LINE), NULL, 10);
	return CAUSE_NONE;
}

/* A sysctl is named only by its quoted path. */
static void blank_quoted(char *text)
{
	for (char *end; (text = strpbrk(text, "`\"'")) && (end = strchr(text + 1, *text)); text = end + 1)
		if (!starts_with(text + 1, "/proc/sys/"))
			memset(text + 1, ' ', (size_t)(end - text - 1));
}

enum cause cause_of_runtime(const char *text)
{
	static const struct cause_rule rules[] = {
		{ "executable|exec:|exec container process", CAUSE_NO_PROGRAM },
		{ "no space left|disk quota", CAUSE_DISK_FULL },
		{ "cannot mount|subpath", CAUSE_MOUNT },
		{ "chdir|working directory", CAUSE_WORKDIR },
		{ "capabilit", CAUSE_CAPABILITY },
		{ "sysctl|/proc/sys", CAUSE_SYSCTL },
		{ "rlimit", CAUSE_ULIMIT },
		{ "too many open files", CAUSE_OPEN_FILES },
		{ "mount", CAUSE_MOUNT },
		{ NULL, CAUSE_OTHER },
	};
	CLEAN_FREE char *own = xstrdup(text);
	blank_quoted(own);

	enum cause cause = cause_by_rules(own, rules);
	bool denied =
		text_has_any(own, "permission denied|not permitted|is a directory|not a regular file|not executable");
	return cause == CAUSE_NO_PROGRAM && denied ? CAUSE_NOT_EXECUTABLE : cause;
}
