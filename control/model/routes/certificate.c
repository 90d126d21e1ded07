/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/routes/certificate.h"

#include "base/core/mem.h"

static const char *const source_texts[] = { "cluster", "acme", "secret" };
static_assert(ARRAY_SIZE(source_texts) == MD_CERT_SOURCE_MAX, "one text a source");
const struct sch_enum md_cert_source_names = { source_texts, ARRAY_SIZE(source_texts) };

#define T md_certificate
SCHEMA(SF(1, STR, "Host", host, SCH_ALWAYS),
       SF_ENUM(2, "Source", source, &md_cert_source_names, SCH_ALWAYS),
       SF_ENUM(3, "WantedSource", wanted, &md_cert_source_names, SCH_ALWAYS),
       SF(4, STR, "origin", origin, SCH_INTERNAL),
       SF(5, TIME, "NotBefore", not_before, 0),
       SF(6, TIME, "NotAfter", not_after, 0),
       SF(7, TIME, "RenewAt", renew_at, 0),
       SF(8, U32, "Attempts", attempts, SCH_ALWAYS),
       SF(9, TIME, "RetryAt", retry_at, 0),
       SF(10, STR, "Error", error, 0),
       SF(11, BOOL, "Unused", unused, SCH_ALWAYS),
       SF(12, BOOL, "Ordering", ordering, SCH_ALWAYS),
       SF(13, STRS, "names", names, SCH_INTERNAL),
       SF(14, STR, "CoveredBy", cover, 0),
       SF(15, U64, "cover_hash", cover_hash, SCH_INTERNAL),
       SF(16, U32, "cause", cause, SCH_INTERNAL));
#undef T
#define T md_acme_account
SCHEMA(SF(1, STR, "thumbprint", thumbprint, 0),
       SF(2, I64, "paced_until", paced_until, 0),
       SF(3, BOOL, "only_tokens", only_tokens, 0),
       SF(4, STRS, "tokens", tokens, 0));
#undef T
#define T md_acme_settings
SCHEMA(SF(1, STR, "Directory", directory, 0),
       SF(2, STR, "Email", email, 0),
       SF(3, STR, "Root", root, 0),
       SF(4, STR, "EABKeyID", eab_id, 0),
       SF(5, STR, "EABKey", eab_key, SCH_SECRET),
       SF(6, STR, "DNSProvider", dns_provider, 0),
       SF(7, STR, "DNSSecret", dns_secret, 0),
       SF(8, STRS, "DNSDomains", dns_domains, 0),
       SF(9, U32, "DNSWaitSeconds", dns_wait_s, 0));
#undef T
