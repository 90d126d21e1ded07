/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/folders.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "base/core/sha256.h"
#include "base/text/path.h"

#define MARK ".folder-"
#define DIGITS 12
#define BASE_MAX 40

bool folder_label_saves(const char *value)
{
	return streq(value, "true") || streq(value, FOLDER_READ_ONLY);
}

char *folder_name(const char *path)
{
	CLEAN_FREE char *clean = path_clean(path);
	const char *slash = strrchr(clean, '/');
	char base[BASE_MAX + 1];
	size_t n = 0;

	for (const char *p = slash ? slash + 1 : clean; *p && n < BASE_MAX; p++)
		if (isalnum((unsigned char)*p) || (n && strchr("_-", *p)))
			base[n++] = *p;
	base[n] = '\0';

	char digest[72];
	sha256_text(clean, strlen(clean), digest);
	return xasprintf("%s" MARK "%.*s", n ? base : "files", DIGITS, digest + strlen("sha256:"));
}

bool folder_is_name(const char *name)
{
	const char *mark = name ? strstr(name, MARK) : NULL;
	if (!mark)
		return false;

	const char *digits = mark + strlen(MARK);
	return strspn(digits, "0123456789abcdef") == DIGITS && !digits[DIGITS];
}

char *folder_name_or_word(const char *word)
{
	return *word == '/' ? folder_name(word) : xstrdup(word);
}
