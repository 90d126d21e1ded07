/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/stacks/follow.h"

#include "base/core/mem.h"
#include "base/spec/shipped.h"
#include "control/model/stacks/release.h"

static const char *const state_texts[] = { "pending", "deploying", "deployed", "failed", "suspended", "waiting" };
static_assert(ARRAY_SIZE(state_texts) == MD_FOLLOW_STATE_MAX, "one text a state");
const struct sch_enum md_follow_state_names = { state_texts, ARRAY_SIZE(state_texts) };

#define T md_repository
SCHEMA(SF(1, STR, "URL", url, SCH_ALWAYS),
       SF(2, STR, "Branch", branch, SCH_ALWAYS),
       SF(3, STRS, "Files", files, SCH_ALWAYS),
       SF(4, STRS, "EnvFiles", env_files, 0),
       SF(5, STRS, "Profiles", profiles, 0),
       SF(6, STRS, "Env", env, SCH_SECRET),
       SF(7, BOOL, "Prune", prune, 0),
       SF(8, I64, "Interval", interval, 0),
       SF(9, STR, "KeySecret", key_secret, 0),
       SF(10, STR, "RegistrySecret", registry_secret, 0),
       SF(11, STR, "WebhookSecret", webhook_secret, 0),
       SF(12, STR, "KnownHosts", known_hosts, 0),
       SF(13, MAP, "FileSecrets", file_secrets, 0));
#undef T

#define T md_follow_status
SCHEMA(SF_ENUM(1, "State", state, &md_follow_state_names, SCH_ALWAYS),
       SF(2, TIME, "Since", since, 0),
       SF(3, STR, "Commit", commit, SCH_ALWAYS),
       SF(4, STR, "Message", message, SCH_ALWAYS),
       SF(5, STR, "Log", log, SCH_ALWAYS),
       SF(6, STR, "FetchError", fetch_error, SCH_ALWAYS),
       SF(7, STR, "host_keys", host_keys, SCH_INTERNAL),
 SF(8, U64, "Release", release, 0),
       SF(9, STRS, "bases", bases, SCH_INTERNAL),
       SF(20, STR, "approved", approved, SCH_INTERNAL | SCH_SINCE(25)),
       SF(21, STRS, "built", built, SCH_INTERNAL | SCH_SINCE(25)),
       SF(22, STR, "approver", approver, SCH_INTERNAL | SCH_SINCE(25)));
#undef T

#define T md_notify
SCHEMA(SF(1, STR, "URL", url, SCH_ALWAYS),
       SF(2, STR, "Secret", secret, 0),
       SF(3, U64, "release", release, SCH_INTERNAL),
       SF(4, TIME, "failure", failure, SCH_INTERNAL),
       SF(5, U32, "attempts", attempts, SCH_INTERNAL),
       SF(6, STR, "Error", error, SCH_ALWAYS | SCH_READONLY));
#undef T

#define T md_follow
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "Stack", stack, SCH_ALWAYS),
       SF_PTR(3, "Repository", repository, md_repository, 0),
       SF(4, U64, "generation", generation, SCH_INTERNAL),
       SF_OBJ(5, "Status", status, md_follow_status, 0),
       SF_PTR(6, "Notify", notify, md_notify, 0));
#undef T
