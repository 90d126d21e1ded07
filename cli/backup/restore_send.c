/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A restore asks the user, and sends files of the repository to the daemon. */
#include "cli/backup/restore.h"

#include "cli/core/show.h"
#include "cli/image/image.h"

/* Has the daemon sent a whole answer with an error status on this connection, which may be NULL? */
static bool was_refused(const struct http *http)
{
	return http && http->parser.state == HP_DONE && http->parser.status >= 400;
}

int restore_send_file(struct restore *r, const struct saved *s, struct http_request req, json_t **answer,
                      struct mesh_err *err)
{
	const char *const args[] = { "dump", s->id, s->path, NULL };
	struct restic_stream from = { 0 };

	/* The request gets a new connection, because a stream cannot be sent again if an idle one was closed. */
	http_free(TAKE(r->c->http));
	if (restic_begin(&r->restic, args, RESTIC_OUTPUT, &from, err))
		return err->code;

	req.type = "application/octet-stream";
	req.body_fd = from.fd;
	int rc;
	if (*saved_tag(s, "image"))
		rc = image_messages(r->c, &req, stdout, NULL, err);
	else
		rc = api_call(r->c, &req, answer, err);
	bool refused = was_refused(r->c->http);
	http_free(TAKE(r->c->http));

	/* After a refusal of the daemon, restic only says that its output was closed. */
	struct mesh_err restic_err = { 0 };
	if (restic_end(&from, &restic_err) && !refused)
		return mesh_fail(err, restic_err.code, "%s", restic_err.msg);
	return rc;
}

bool restore_is_agreed(const struct restore *r, const char *question)
{
	fflush(stdout);
	return flag_bool(r->c, "yes") || confirm(question);
}

int restore_require_consent(const struct restore *r, const char *question, struct mesh_err *err)
{
	if (!restore_is_agreed(r, question))
		return mesh_fail(err, MESH_E_CLOSED, "stopped; --yes goes on without a question");
	return 0;
}
