/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/restoring.h"

#include <stdio.h>

void restoring_print_note(struct cli *c)
{
	JSON_CLEAN restore = NULL;
	if (api_get(c, &restore, NULL, RESTORING_PATH)) /* Nothing was restored. */
		return;

	fflush(stdout);
	if (jb(restore, "Unfinished"))
		fprintf(stderr, "WARNING: %s. 'meshctl why' says how to go on.\n", js(restore, "Message"));
	else if (jb(restore, "Paused") && jb(restore, "Whole"))
		fprintf(stderr, "This cluster was restored from backup %s. Its backups and following are paused.\n",
		        js(restore, "Backup"));
}
