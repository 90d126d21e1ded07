/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/failure.h"

#include <jansson.h>

#include "base/core/mem.h"
#include "base/core/schema.h"
#include "base/go/gojson.h"
#include "cli/stack/checkout/sandbox.h"

#define FATAL "Fatal: "
#define DAMAGED "repository contains errors"
#define INDEX_ERRORS "LoadIndex returned errors" /* Versions 0.14 to 0.16 end so, and later ones with DAMAGED. */
#define UNREADABLE "a part of the repository cannot be read"
#define FULL                                                                                                           \
	"no space left|quota exceeded|Insufficient Storage|StorageFull|QuotaExceeded|storage_cap_exceeded|"            \
	"storage cap exceeded|minimum free d"
/* B2 also has daily caps on downloads and on requests. */
#define CAP "cap_exceeded|cap exceeded"
#define REFUSED "Forbidden|Access Denied|AccessDenied"
#define RETRYING "returned error, retrying after "
/* These lines are about requests that read. restic logs a request only if that has failed at least once. */
#define READ_REQUEST "^Load(|^List(|^Stat("
#define LIST_OF_PACKS "List(data) "
#define SECOND_ATTEMPT "check successful on second attempt"
/* restic's checker says these only of data that it has received. */
#define WRONG_DATA                                                                                                     \
	"invalid data returned|wrong data returned|returned invalid hash|ciphertext verification failed|"              \
	"decompressing blob|DecodeIndex|Pack ID does not match|unexpected pack id|unexpected file size|"               \
	"header size does not match|overlapping blobs|is empty or not indexed|not contained in index|"                 \
	"not found in index|not found in repository"

static void add_lines(const char *text, struct str_list *out)
{
	CLEAN_FREE char *copy = xstrdup(text);

	for (char *rest = copy; rest;) {
		const char *line = strsep(&rest, "\r\n");
		if (*line)
			strs_add(out, line);
	}
}

/* With --json, version 0.18 writes its last error as an object. */
static void split(const char *errors, struct str_list *out)
{
	CLEAN_STRS struct str_list lines = { 0 };

	add_lines(errors, &lines);
	for (size_t i = 0; i < lines.n; i++) {
		JSON_CLEAN object = *lines.v[i] == '{' ? json_loads(lines.v[i], 0, NULL) : NULL;
		add_lines(json_string_value(json_object_get(object, "message")) ?: lines.v[i], out);
	}
}

/* In a stack trace of Go, the name of each function is followed by its place, which begins with a tab. */
static bool is_of_trace(const struct str_list *lines, size_t i)
{
	return *lines->v[i] == '\t' || (i + 1 < lines->n && *lines->v[i + 1] == '\t' && !strchr(lines->v[i], ' '));
}

/* The texts are lines of a check that has failed, or NULL. */
struct check_errors {
	const char *first;
	const char *request; /* It is the last line about a failed request before the first error. */
	const char *damage;  /* It is the first line that proves damage. */
	bool request_failed;
};

static bool is_missing_pack(const char *line)
{
	return starts_with(line, "pack ") && streq(strchr(line, ':'), ": does not exist");
}

/* If restic cannot list the packs, it writes that error after the lines of its retries, and then calls each pack missing. */
static bool lacks_list_of_packs(const struct str_list *lines)
{
	bool retried = false;

	for (size_t i = 0; i < lines->n && !starts_with(lines->v[i], "pack "); i++) {
		if (starts_with(lines->v[i], LIST_OF_PACKS))
			retried = true;
		else if (retried)
			return true;
	}
	return false;
}

static struct check_errors read_check(const struct str_list *lines)
{
	struct check_errors found = { 0 };
	bool has_list = !lacks_list_of_packs(lines);

	for (size_t i = 0; i < lines->n && !found.damage; i++) {
		const char *line = lines->v[i] + strspn(lines->v[i], " ");
		if (text_has_any(line, READ_REQUEST)) {
			found.request_failed = true;
			if (!found.first)
				found.request = line;
			continue;
		}
		if (starts_with(line, FATAL) || starts_with(line, "error for tree "))
			continue;

		if (!found.first)
			found.first = line;
		if (starts_with(line, SECOND_ATTEMPT))
			found.request_failed = true;
		else if (is_missing_pack(line) ? has_list : text_has_any(line, WRONG_DATA))
			found.damage = line;
	}
	return found;
}

/* restic ends a check with the same words, and the same advice to repair, whether a file is wrong or has not arrived. */
static char *check_sentence(const struct str_list *lines)
{
	struct check_errors found = read_check(lines);
	if (found.damage)
		return xasprintf(DAMAGED ": %s", found.damage);

	const char *verdict = found.request_failed ? UNREADABLE : DAMAGED;
	if (!found.first)
		return xstrdup(verdict);

	/* Since version 0.17, restic's second attempt at a file fails with these words, which lack the reason. */
	if (found.request && strstr(found.first, "circuit breaker open"))
		return xasprintf("%s: %s", verdict, found.request);
	return xasprintf("%s: %s", verdict, found.first);
}

char *failure_sentence(const char *errors)
{
	CLEAN_STRS struct str_list lines = { 0 };
	const char *fatal = NULL;
	const char *last = NULL;

	split(errors, &lines);
	for (size_t i = 0; i < lines.n; i++) {
		if (is_of_trace(&lines, i))
			continue;
		if (starts_with(lines.v[i], FATAL))
			fatal = lines.v[i] + strlen(FATAL);
		last = lines.v[i];
	}

	if (streq(fatal, DAMAGED) || streq(fatal, INDEX_ERRORS))
		return check_sentence(&lines);
	return xstrdup(fatal ?: last);
}

/* A quota that stops a request to read is not one on storage. */
static bool says_full(const char *errors)
{
	CLEAN_STRS struct str_list lines = { 0 };

	split(errors, &lines);
	for (size_t i = 0; i < lines.n; i++)
		if (text_has_any(lines.v[i], FULL) && !text_has_any(lines.v[i], READ_REQUEST "|download"))
			return true;
	return false;
}

enum restic_failure failure_kind(const char *errors, const char *sentence)
{
	if (!sentence)
		return RESTIC_FAILURE_OTHER;

	if (strstr(errors, "already locked"))
		return RESTIC_FAILURE_LOCKED;
	if (strstr(errors, SANDBOX_SHARED) && strstr(errors, "permission denied"))
		return RESTIC_FAILURE_FOLDER_DENIED;
	if (strstr(sentence, "wrong password"))
		return RESTIC_FAILURE_WRONG_PASSWORD;
	if (starts_with(sentence, DAMAGED))
		return RESTIC_FAILURE_DAMAGED;
	if (starts_with(sentence, UNREADABLE))
		return RESTIC_FAILURE_OTHER;
	if (says_full(errors))
		return RESTIC_FAILURE_FULL;
	/* The words are "already exists" or "already initialized", depending on the kind of repository. */
	if (strstr(sentence, "already"))
		return RESTIC_FAILURE_EXISTS;
	return RESTIC_FAILURE_OTHER;
}

/* The line is "Save(<data/1f>) returned error, retrying after 552ms: REASON". */
char *failure_retried(const char *errors)
{
	const char *last = NULL;

	for (const char *p = errors; (p = strstr(p, RETRYING)); p++)
		last = p;

	const char *reason = last ? strstr(last, ": ") : NULL;
	if (!reason || reason > strchrnul(last, '\n'))
		return NULL;

	reason += strlen(": ");
	return xstrndup(reason, strcspn(reason, "\r\n"));
}

bool failure_is_lasting(const char *errors)
{
	CLEAN_STRS struct str_list lines = { 0 };

	add_lines(errors, &lines);
	for (size_t i = 0; i < lines.n; i++) {
		const char *line = lines.v[i];
		if (!strstr(line, RETRYING))
			continue;
		if (text_has_any(line, FULL "|" CAP))
			return true;
		if (strstr(line, "Remove(<snapshot/") && text_has_any(line, REFUSED))
			return true;
	}
	return false;
}

bool failure_may_be_full(const char *errors)
{
	return strstr(errors, "Save(<data/") && strstr(errors, "Internal Server Error");
}
