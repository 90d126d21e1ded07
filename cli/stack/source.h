/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   records all that the loader asks for, and answers the loader from such a record. Pure.
 *           Folder, Home   where relative paths and ~ start
 *           Files          [{"Name","Text"}]: those of --compose-file
 *           Read, Binary   {path: text}, {path: base64}: all other files
 *           LeftOut        {path: true}: those that came after the first MiB of these
 *           Taken          {path: {name: value}}: what was used of the variables' files of an include
 *           Variables      {name: value}: those that were asked for and set, also by --env-file
 *           Options        {"Profiles":[…], "Missing":{path of a bind mount: true}, "NoFolder":true,
 *                           "Shipped":{path of a bind mount: the answer of compose_opts.ship},
 *                           "EnvFiles":[those of --env-file, absolute or relative to Folder],
 *                           "Files":[the names of Files, alike], "FilesFound":true: nobody has named them,
 *                           "Environment":[the Variables that no file has given],
 *                           "AsCompose":true: as in compose_opts, "ReadAs":the owner's choice of that}
 *           Limited        true: the manager has got the record from a stack's key or a push
 *         The files and variables that only secrets use are not recorded, and source_hide takes out their contents.
 */
#pragma once

#include "cli/compose/compose.h"

struct source_recorder {
	json_t *record;
	size_t bytes; /* in Read and Binary */
	struct compose_opts from;
};

/* Starts r->record, which the caller owns. Returns options that pass each question on to r->from, and point to r. */
struct compose_opts source_record(struct source_recorder *r, const struct compose_file *files, size_t n);
/* Gives the files of the record the texts that have no contents of secrets. c has loaded these files. */
void source_hide(json_t *record, const struct compose *c, const struct compose_file *files);
/* Returns options that borrow the record. */
struct compose_opts source_replay(const json_t *record);
/* Has a stack's key or a push written the record, or chosen it by a rollback? release is the one that has it. */
bool source_is_limited(const json_t *record, const json_t *release);
