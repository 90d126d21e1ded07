/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/common.h"

#define T md_version
SCHEMA(SF(1, U64, "Index", index, 0));
#undef T

#define T md_meta
SCHEMA(SF(1, ID, "ID", id, SCH_ALWAYS),
       SF_OBJ(2, "Version", version, md_version, SCH_ALWAYS),
       SF(3, TIME, "CreatedAt", created_at, SCH_ALWAYS),
       SF(4, TIME, "UpdatedAt", updated_at, SCH_ALWAYS),
       SF(5, U64, "rev", rev, SCH_INTERNAL));
#undef T

#define T md_driver
SCHEMA(SF(1, STR, "Name", name, 0), SF(2, MAP, "Options", options, 0));
#undef T

#define T md_named_resource
static SCHEMA(SF(1, STR, "Kind", kind, 0), SF(2, STR, "Value", value, 0));
#undef T

#define T md_discrete_resource
static SCHEMA(SF(1, STR, "Kind", kind, 0), SF(2, I64, "Value", value, 0));
#undef T

#define T md_generic
SCHEMA(SF_PTR(1, "NamedResourceSpec", named, md_named_resource, 0),
       SF_PTR(2, "DiscreteResourceSpec", discrete, md_discrete_resource, 0));
#undef T

#define T md_empty
SCHEMA(SF(1, STR, "unused", unused, SCH_INTERNAL));
#undef T

#define T md_platform
SCHEMA(SF(1, STR, "Architecture", architecture, 0), SF(2, STR, "OS", os, 0));
#undef T

#define T md_resources
SCHEMA(SF(1, I64, "NanoCPUs", nano_cpus, 0),
       SF(2, I64, "MemoryBytes", memory_bytes, 0),
       SF_LIST(3, "GenericResources", generic, md_generic, 0));
#undef T

#define T md_tls_info
SCHEMA(SF(1, STR, "TrustRoot", trust_root, 0),
       SF(2, BYTES, "CertIssuerSubject", issuer_subject, 0),
       SF(3, BYTES, "CertIssuerPublicKey", issuer_public_key, 0));
#undef T
