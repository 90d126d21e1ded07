/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/checkout/git.h"

#include <errno.h>
#include <fcntl.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/text/url.h"
#include "cli/core/api.h"
#include "cli/core/program.h"
#include "cli/stack/checkout/beneath.h"

#define POLL_S 30
#define CHECKOUT_S 600
#define TEXT_MAX (64u << 10)

/* A submodule may use no transport whose setting is "user". */
static const char settings[] = "[protocol]\nallow = never\n"
			       "[protocol \"https\"]\nallow = always\n"
			       "[protocol \"http\"]\nallow = always\n"
			       "[protocol \"ssh\"]\nallow = always\n"
			       "[protocol \"git\"]\nallow = always\n"
			       "[protocol \"file\"]\nallow = user\n"
			       "[advice]\ndetachedHead = false\n"
			       "[core]\nhooksPath = /dev/null\n"
			       "sshCommand = ssh -o BatchMode=yes -o LogLevel=ERROR -o UpdateHostKeys=no "
			       "-o IdentityFile=~/key -o UserKnownHostsFile=~/known_hosts -o StrictHostKeyChecking=";

struct fetch {
	const char *url, *branch;
	bool files;
};

/* ---- inside the sandbox ---- */

static int run(const char *const *argv, struct buf *out)
{
	int status = program_run(argv, &(struct buf){ 0 }, false, out, NULL);

	if (status == -ENOENT)
		dprintf(STDERR_FILENO, "git is not installed on the leader: apt install git, on every manager\n");
	return status != 0;
}
#define GIT(out, ...) run((const char *const[]){ "git", __VA_ARGS__, NULL }, out)

/* ls-remote also lists refs that only end with the name. */
static int find_commit(const struct fetch *f, struct buf *out)
{
	CLEAN_FREE char *ref = *f->branch ? xasprintf("refs/heads/%s", f->branch) : xstrdup("HEAD");
	CLEAN_BUF struct buf refs = { 0 };

	if (GIT(&refs, "ls-remote", "--", f->url, ref))
		return 1;
	for (char *rest = (char *)buf_str(&refs), *line; refs.len && (line = strsep(&rest, "\n"));) {
		const char *commit = strsep(&line, "\t");
		if (streq(line, ref)) {
			buf_puts(out, commit);
			return 0;
		}
	}
	dprintf(STDERR_FILENO, "the repository has no %s%s: push it, or name another with --branch\n",
	        *f->branch ? "branch " : "default branch", f->branch);
	return 1;
}

static int clone_branch(const struct fetch *f, bool shallow, struct buf *out)
{
	CLEAN_FREE char *branch = *f->branch ? xasprintf("--branch=%s", f->branch) : xstrdup("--no-branch");

	fs_remove_tree("checkout");
	fs_remove_tree("history");
	return ftruncate(STDERR_FILENO, 0) ||
	       GIT(out, "clone", "--quiet", "--template=", "--separate-git-dir=history", "--single-branch", "--no-tags",
	           branch, "--recurse-submodules", shallow ? "--depth=1" : "--no-depth",
	           shallow ? "--shallow-submodules" : "--no-shallow-submodules", "--", f->url, "checkout");
}

/* A plain web server gives no shallow clone, and an old git server no single commit of a submodule. */
static int check_out(const struct fetch *f, struct buf *out)
{
	if (clone_branch(f, true, out) && clone_branch(f, false, out))
		return 1;
	buf_clear(out);
	return unlink("checkout/.git") || GIT(out, "--git-dir=history", "rev-parse", "HEAD");
}

/* Leaves the files "commit" and "errors". */
static int inside(const void *arg)
{
	const struct fetch *f = arg;
	CLEAN_BUF struct buf commit = { 0 };
	CLEAN_CLOSE int errors = open("errors", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

	return dup2(errors, STDERR_FILENO) < 0 || setenv("GIT_TERMINAL_PROMPT", "0", 1) ||
	       (f->files ? check_out(f, &commit) : find_commit(f, &commit)) ||
	       fs_write("commit", commit.data, strspn(buf_str(&commit), "0123456789abcdef"), 0600, FS_CACHED, NULL);
}

/* ---- outside ---- */

/* Only the repository's own server gets a token, so neither a submodule nor a redirect can ask for it. */
static void put_token(const char *url, const char *secret, struct buf *config, struct buf *key)
{
	const char *path = url_parse(url, URL_ADDRESS).path.p, *colon = strchr(secret, ':');

	buf_printf(config, "[credential \"%.*s\"]\nhelper = \"!cat ~/key #\"\n", (int)(path - url), url);
	if (colon)
		buf_printf(key, "username=%.*s\npassword=%s\n", (int)(colon - secret), secret, colon + 1);
	else
		buf_printf(key, "username=x-access-token\npassword=%s\n", secret);
}

/* ssh refuses a key with the line ends of Windows, or without the last one. */
static void put_ssh_key(const char *secret, struct buf *key)
{
	for (; *secret; secret++)
		if (*secret != '\r')
			buf_put(key, secret, 1);
	buf_puts(key, "\n");
}

static int configure(const struct sandbox *s, const json_t *job, struct mesh_err *err)
{
	const char *url = js(job, "URL"), *secret = js(job, "Key"), *hosts = js(job, "KnownHosts");
	CLEAN_BUF struct buf config = { 0 }, key = { 0 };

	buf_printf(&config, "%s%s\n", settings, *hosts ? "yes" : "accept-new");
	if (*secret && url_is_http(url))
		put_token(url, secret, &config, &key);
	else if (*secret)
		put_ssh_key(secret, &key);
	if (sandbox_put(s, ".gitconfig", buf_str(&config), err) ||
	    (key.len && sandbox_put(s, "key", buf_str(&key), err)))
		return err->code;
	return sandbox_put(s, "known_hosts", *hosts ? hosts : js(job, "HostKeys"), err);
}

/* A file that cannot be read is empty. */
static char *text_of(const char *path)
{
	struct buf text = { 0 };

	(void)beneath_read(AT_FDCWD, path, TEXT_MAX, &text, NULL);
	return buf_take_str(&text);
}

/* The first line of git's errors is the cause, and the others follow from it. */
static int explain(const char *errors, struct mesh_err *err)
{
	if (strstr(errors, "Host key verification failed"))
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "the server's host key is not the known one: if it has a new one, give that with "
		                 "--known-hosts");
	if (strstr(errors, "'" SANDBOX_SHARED "' does not appear"))
		return mesh_fail(err, MESH_E_NOT_FOUND, "the path is no git repository on the leader");
	if (strstr(errors, "No space left on device"))
		return mesh_fail(err, MESH_E_EXHAUSTED, "the checkout needs more than a fifth of the leader's memory");
	if (strstr(errors, "terminal prompts disabled"))
		return mesh_fail(err, MESH_E_UNAUTHORIZED,
		                 "a server asks for a login: check the URL, and give a token with --key-secret");
	return mesh_fail(err, MESH_E_RUNTIME, "%.*s%s", (int)strcspn(errors, "\r\n") ?: 20,
	                 *errors ? errors : "git has failed", sandbox_hint(errors));
}

int git_fetch(const json_t *job, bool files, json_t *result, struct mesh_err *err)
{
	const char *url = js(job, "URL");
	const char *local = *url == '/' ? url : url_after(url, "file");
	const struct fetch f = { local ? "file://" SANDBOX_SHARED : url, js(job, "Branch"), files };
	struct sandbox s;

	if (sandbox_open(&s, js(job, "Folder"), local, err) || configure(&s, job, err))
		return err->code;
	int status = sandbox_run(&s, inside, &f, files ? CHECKOUT_S : POLL_S, err);
	CLEAN_FREE char *errors = text_of(SANDBOX_HOME "/errors"), *commit = text_of(SANDBOX_HOME "/commit"),
			*hosts = text_of(SANDBOX_HOME "/known_hosts");
	fputs(errors, stderr);
	if (status)
		return status < 0 ? status : explain(errors, err);
	json_object_set_new(result, "Commit", json_string(commit));
	json_object_set_new(result, "HostKeys", json_string(hosts));
	return 0;
}
