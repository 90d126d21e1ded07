/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/access/mask.h"

#include <jansson.h>
#include <strings.h>

#include "base/core/mem.h"

/* ---- texts ---- */

/* words: " a b ". Case does not count, as for the members of a request. */
static bool is_one_of(const char *words, const char *s, size_t n)
{
	CLEAN_FREE char *word = xasprintf(" %.*s ", (int)n, s);
	return n && strcasestr(words, word);
}

static bool names(const char *words, const char *key)
{
	return is_one_of(words, key, strlen(key));
}

/* Does text begin like the rest of "//host:5000/app@sha256:..."? */
static bool is_port(const char *text)
{
	size_t n = strspn(text, "0123456789");
	return n && n <= 5 && text[n] == '/';
}

/* Hides the password of "//user:password@host" and "//user%password@host". A password can have any character. */
static void put_address(struct buf *out, const char *text, size_t n)
{
	const char *user = memmem(text, n, "//", 2), *at = memrchr(text, '@', n);
	const char *password = user && at && at > user ? user + 2 + strcspn(user + 2, ":%@") + 1 : NULL;
	if (!password || password > at || memchr(user + 2, '/', (size_t)(password - user - 2)) || is_port(password)) {
		buf_put(out, text, n);
		return;
	}
	buf_put(out, text, (size_t)(password - text));
	buf_puts(out, MASK);
	buf_put(out, at, n - (size_t)(at - text));
}

/* In the errors of runc and crun, these words precede a program that cannot be run. Each ends with the opening quote. */
static const char *const before_program[] = {
	"exec: \"", "executable file `", "container process `", "library?) `", "the path `", "cannot find `",
};

/*
 * A command that is written as one word has its arguments in the program's name. The text ends with them, because they
 * may hold a quote, and runc repeats them.
 */
static void hide_arguments(struct buf *text)
{
	for (size_t i = 0; i < ARRAY_SIZE(before_program); i++) {
		const char *all = buf_str(text);
		const char *words = strstr(all, before_program[i]);
		if (!words)
			continue;

		const char *program = words + strlen(before_program[i]);
		const char *end = program + strcspn(program, " \t\n=\\`\"");
		char quote = program[-1];
		if (!*end || *end == quote)
			continue;

		struct buf shown = { 0 };
		buf_put(&shown, all, (size_t)(end - all));
		buf_printf(&shown, " " MASK "%c", quote);
		buf_fini(text);
		*text = shown;
	}
}

static void put_error(struct buf *out, const char *text)
{
	put_address(out, text, strlen(text));
	hide_arguments(out);
}

void mask_text(char **text)
{
	struct buf b = { 0 };
	if (!*text || !strpbrk(*text, "@`\""))
		return;
	put_error(&b, *text);
	free(*text);
	*text = buf_take_str(&b);
}

static bool is_credential(const char *key, size_t n)
{
	static const char *const parts[] = { "pass", "pwd", "secret", "token", "key", "auth" };
	CLEAN_FREE char *name = xstrndup(key, n);
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
		if (strcasestr(name, parts[i]))
			return true;
	return false;
}

/* A password can have commas: doubled, in quotes, or by mistake. It ends before the next word that is an option. */
static const char *password_end(const char *p)
{
	static const char flags[] = " ro rw soft hard noperm nounix nobrl noserverino serverino mfsymlinks seal noexec "
				    "nosuid nodev noatime forceuid forcegid ";
	if ((*p == '"' || *p == '\'') && strchr(p + 1, *p))
		p = strchr(p + 1, *p);
	for (p += strcspn(p, ","); *p; p += strcspn(p, ",")) {
		size_t n = strcspn(p + 1, ",=");
		if (p[1 + n] == '=' || is_one_of(flags, p + 1, n))
			break;
		p += p[1] == ',' ? 2 : 1;
	}
	return p;
}

/* The options of mount(8): "username=anna,password=x,vers=3.0". mount.cifs also reads "username=anna%x". */
static void put_mount_options(struct buf *out, const char *p)
{
	while (*p) {
		size_t n = strcspn(p, ","), key = strcspn(p, ",="), user = strcspn(p, ",%");
		size_t shown = key < n && is_credential(p, key)                   ? key + 1
		               : user < n && is_one_of(" user username ", p, key) ? user + 1
		                                                                  : 0;
		if (shown) {
			buf_put(out, p, shown);
			buf_puts(out, MASK);
			p = password_end(p + shown);
		} else {
			put_address(out, p, n);
			p += n;
		}
		if (*p)
			buf_put_u8(out, (uint8_t)*p++);
	}
}

/* Any driver can be named with any option, so only the values of known options are shown. */
static void put_option(struct buf *out, const char *key, const char *value)
{
	static const char plain[] = " type size encrypted max-size max-file max-buffer-size compress mode tag labels "
				    "labels-regex env env-regex ";
	if (streq(key, "o"))
		put_mount_options(out, value);
	else if (streq(key, "device") || names(plain, key) || starts_with(key, "mesh.") ||
	         starts_with(key, "com.docker.network."))
		put_address(out, value, strlen(value));
	else
		buf_puts(out, *value ? MASK : "");
}

void mask_command(struct buf *out, const char *line)
{
	size_t program = strcspn(line, " \t\n=");
	buf_put(out, line, program);
	if (line[program])
		buf_printf(out, "%c" MASK, line[program]);
}

static void put_variable(struct buf *out, const char *line)
{
	size_t name = strcspn(line, "=");
	buf_put(out, line, name);
	if (line[name])
		buf_puts(out, line[name + 1] ? "=" MASK : "=");
}

/* ---- documents ---- */

/* Takes text. True: the string has changed. */
static bool replace(json_t *string, struct buf *text)
{
	bool changed = !streq(buf_str(text), json_string_value(string));
	if (changed)
		(void)json_string_set_nocheck(string, buf_str(text)); /* it was cut at ASCII characters only */
	buf_fini(text);
	return changed;
}

/*
 * A client fills in the values of env files and secrets before it sends a spec, so any variable or argument may have
 * one. key is the member that has the string, and i its place in that member's list. True: the string has changed.
 */
static bool hide_value(const char *key, size_t i, json_t *string)
{
	const char *s = json_string_value(string);
	struct buf text = { 0 };
	if (!s || !*s)
		return false;

	bool has_program = names(" Command Entrypoint Test CreatedBy Processes ", key);
	if (names(" Env ", key))
		put_variable(&text, s);
	else if (has_program && !i)
		mask_command(&text, s);
	else if (has_program || names(" Args Cmd Arguments ", key))
		buf_puts(&text, MASK);
	else
		return false;
	return replace(string, &text);
}

static bool hide_values(const char *key, json_t *value)
{
	bool changed = hide_value(key, 0, value);
	json_t *v;
	size_t i;
	json_array_foreach(value, i, v) {
		/* A row of top ends with the command line. */
		if (streq(key, "Processes"))
			changed |= hide_value(key, 0, json_array_get(v, json_array_size(v) - 1));
		else
			changed |= hide_value(key, i, v);
	}
	return changed;
}

/* name: the member whose value j is; "" if the user chose that name. jansson limits the depth. */
static bool walk(json_t *j, const char *name)
{
	bool options = names(" Options DriverOpts ", name), chosen = names(" Labels Networks Services ", name);
	/* A plugin may put anything into the status of its volume. */
	bool changed = !chosen && json_object_get(j, "Mountpoint") && !json_object_del(j, "Status");
	const char *key;
	json_t *v;
	size_t i;
	json_array_foreach(j, i, v)
		changed |= walk(v, "");
	json_object_foreach(j, key, v) {
		if (!options && !chosen)
			changed |= hide_values(key, v);

		const char *s = json_string_value(v);
		struct buf text = { 0 };
		if (s && options) {
			put_option(&text, key, s);
			changed |= replace(v, &text);
		} else if (s && !chosen && names(" Err Error Message Reason ", key)) {
			put_error(&text, s);
			changed |= replace(v, &text);
		} else if (json_is_object(v) || json_is_array(v)) {
			bool log = names(" LogConfig ", name) && names(" Config ", key);
			changed |= walk(v, log ? "Options" : chosen ? "" : key);
		}
	}
	return changed;
}

/* Spares other answers the parser. */
static bool may_have_credentials(const char *json)
{
	static const char *const signs[] = { "@",
		                             "Options\"",
		                             "Opts\"",
		                             "LogConfig\"",
		                             "\"Env\"",
		                             "\"Command\"",
		                             "\"Entrypoint\"",
		                             "\"Test\"",
		                             "\"CreatedBy\"",
		                             "\"Processes\"",
		                             "\"Args\"",
		                             "\"Cmd\"",
		                             "\"Arguments\"",
		                             "`",
		                             "exec: " };
	for (size_t i = 0; i < ARRAY_SIZE(signs); i++)
		if (strcasestr(json, signs[i]))
			return true;
	return false;
}

int mask_json(struct buf *json, struct mesh_err *err)
{
	json_error_t why;
	if (!may_have_credentials(buf_str(json)))
		return 0;
	json_t *j = json_loadb((const char *)json->data, json->len, JSON_ALLOW_NUL, &why);
	if (!j)
		return mesh_fail(err, MESH_E_INVALID, "no JSON at byte %d", why.position);
	CLEAN_FREE char *text = walk(j, "") ? json_dumps(j, JSON_COMPACT) : NULL;
	json_decref(j);
	if (!text)
		return 0;
	bool line = json->data[json->len - 1] == '\n';
	buf_clear(json);
	buf_puts(json, text);
	buf_puts(json, line ? "\n" : "");
	return 0;
}
