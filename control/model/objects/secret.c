/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/secret.h"

#include "control/model/routes/certificate.h"

#define T md_secret_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF(3, BYTES, "Data", data, SCH_SECRET),
       SF_PTR(4, "Driver", driver, md_driver, 0),
       SF_PTR(5, "Templating", templating, md_driver, 0));
#undef T

#define T md_secret
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_secret_spec, SCH_ALWAYS),
       SF_PTR(3, "certificate", certificate, md_certificate, SCH_INTERNAL),
       SF_PTR(4, "account", account, md_acme_account, SCH_INTERNAL));
#undef T

#define T md_config_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF(3, BYTES, "Data", data, 0),
       SF_PTR(4, "Templating", templating, md_driver, 0));
#undef T

#define T md_config
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_config_spec, SCH_ALWAYS));
#undef T
