/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "mesh-registry post", which sends JSON to a webhook. It follows no redirect. */
#pragma once

/*
 * Standard input has a line with the URL, a line with a header or nothing, and the body. Without a body the request is a GET.
 * Standard output gets the answer's status and the seconds of its Retry-After, each 0 if there is none. Returns the exit
 * status, after one line on standard error if that is not 0. The line has no part of the URL, which may be a secret.
 */
int post_main(void);
