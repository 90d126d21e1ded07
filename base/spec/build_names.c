/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/build_names.h"

#include <ctype.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "base/core/sha256.h"

/* Nobody else can publish an image under this registry's name. */
#define HOST "localhost/"

static const char *skip(const char *text, const char *prefix)
{
	return starts_with(text, prefix) ? text + strlen(prefix) : text;
}

/* Returns the short spelling of a name, with a tag and without a digest. */
static char *familiar(const char *image)
{
	const char *path = skip(skip(image, "index.docker.io/"), "docker.io/");
	if (!strchr(skip(path, "library/"), '/'))
		path = skip(path, "library/");

	CLEAN_FREE char *name = xstrndup(path, strcspn(path, "@"));
	bool has_tag = strchr(strrchr(name, '/') ?: name, ':');
	return xasprintf("%s%s", name, has_tag ? "" : ":latest");
}

static bool is_word_char(char c)
{
	return islower((unsigned char)c) || isdigit((unsigned char)c);
}

/* Can the text be a component of an image's path? */
static bool is_component(const char *text, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		bool separates = strchr("._-", text[i]) && i > 0 && i + 1 < n && is_word_char(text[i + 1]);
		if (!is_word_char(text[i]) && !separates)
			return false;
	}
	return n > 0;
}

/* A text that has to be changed gets a hash, so that "Shop" and "shop" stay apart. */
static void put_component(struct buf *out, const char *text, size_t n)
{
	char hash[72];

	if (is_component(text, n)) {
		buf_put(out, text, n);
		return;
	}

	for (size_t i = 0; i < n; i++) {
		char c = (char)tolower((unsigned char)text[i]);
		if (is_word_char(c))
			buf_put(out, &c, 1);
	}
	sha256_text(text, n, hash);
	buf_printf(out, "%.8s", hash + strlen("sha256:"));
}

static char *prefix_of(const char *stack)
{
	struct buf out = { 0 };

	buf_puts(&out, HOST);
	put_component(&out, stack, strlen(stack));
	buf_puts(&out, "/");
	return buf_take_str(&out);
}

/* The registry in the image's name becomes a component of the path. */
static char *path_of(const char *image)
{
	CLEAN_FREE char *name = familiar(image);
	const char *slash = strchr(name, '/');
	struct buf out = { 0 };

	if (slash)
		put_component(&out, name, (size_t)(slash - name));
	buf_puts(&out, slash ?: name);
	return buf_take_str(&out);
}

char *build_name(const char *stack, const char *image)
{
	CLEAN_FREE char *prefix = prefix_of(stack);
	CLEAN_FREE char *path = path_of(image);

	return xasprintf("%s%s", prefix, path);
}

bool build_name_is_of(const char *name, const char *image)
{
	const char *slash = starts_with(name, HOST) ? strchr(name + strlen(HOST), '/') : NULL;
	if (!slash)
		return false;

	CLEAN_FREE char *has = xstrndup(slash + 1, strcspn(slash + 1, "@"));
	CLEAN_FREE char *path = path_of(image);
	return streq(has, path);
}

bool build_name_is_in(const char *name, const char *stack)
{
	CLEAN_FREE char *prefix = prefix_of(stack);

	return starts_with(name, prefix);
}

static char *repository_of(const char *image)
{
	char *name = xstrndup(image, strcspn(image, "@"));
	char *last = strrchr(name, '/') ?: name;

	last[strcspn(last, ":")] = '\0';
	return name;
}

bool build_name_shares_repository(const char *name, const char *stack, const char *image)
{
	CLEAN_FREE char *has = repository_of(name);
	CLEAN_FREE char *in_file = repository_of(image);
	CLEAN_FREE char *built = build_name(stack, image);
	CLEAN_FREE char *own = repository_of(built);

	return streq(has, in_file) || streq(has, own);
}

bool image_names_equal(const char *a, const char *b)
{
	CLEAN_FREE char *x = familiar(a);
	CLEAN_FREE char *y = familiar(b);

	return streq(x, y);
}

static bool has_same_repository(const char *a, const char *b)
{
	CLEAN_FREE char *name_a = familiar(a);
	CLEAN_FREE char *name_b = familiar(b);
	CLEAN_FREE char *x = repository_of(name_a);
	CLEAN_FREE char *y = repository_of(name_b);

	return streq(x, y) && !streq(x, "sha256") && !starts_with(x, HOST);
}

bool build_name_may_use(const char *stack, const char *const *approved, size_t n, const char *image)
{
	for (size_t i = 0; i < n; i++)
		if (streq(approved[i], image) || has_same_repository(approved[i], image))
			return true;
	return build_name_is_in(image, stack);
}
