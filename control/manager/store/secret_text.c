/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/secret_text.h"

#include "control/model/objects/secret.h"

int secret_text(const struct store *s, const char *name, char **text, struct mesh_err *err)
{
	*text = NULL;
	if (streq(name, ""))
		return 0;
	const struct md_secret *secret = strchr(name, ':') ? NULL : store_by_name(s, STORE_SECRET, name);
	const char *p = secret ? (const char *)secret->spec.data.p : NULL;
	size_t n = p ? secret->spec.data.n : 0;
	while (n && (p[n - 1] == '\n' || p[n - 1] == '\r'))
		n--;
	if (!n || !*p)
		return mesh_fail(err, MESH_E_INVALID,
		                 "secret %.100s does not exist or has no text: see 'meshctl secret create'", name);
	*text = xstrndup(p, n);
	return 0;
}

int secret_text_check(const struct store *s, const char *name, struct mesh_err *err)
{
	char *text;
	int rc = secret_text(s, name, &text, err);
	free_secret(text);
	return rc;
}
