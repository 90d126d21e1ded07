/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster's webhooks, and what the leader has told them (docs/operations/notifications.md). */
#pragma once

#include "control/model/objects/common.h"

#define MD_NOTICES_ID "notices000000000000000000" /* The only object has this id. There is none without a webhook. */
#define MD_NOTICES_MAX 50                         /* At most so many notices wait for the receiver. */

enum md_notice_state : int {
	MD_NOTICE_WARNING,
	MD_NOTICE_ERROR,
	MD_NOTICE_RESOLVED,
	MD_NOTICE_EVENT, /* Something has happened that cannot be undone, and no notice of its end follows. */
	MD_NOTICE_TEST,
	MD_NOTICE_STATE_MAX
};
extern const struct sch_enum md_notice_state_names;

/* A notice is one message to the owner. */
struct md_notice {
	uint64_t number; /* Only a notice of the inbox has one. */
	enum md_notice_state state;
	char *subject; /* It is about this, such as "node n2". */
	char *cause;   /* This is the word of a finding's code. */
	char *text;    /* It may have several lines. */
	int64_t since; /* The trouble began at this time. */
	int64_t at;    /* The notice was made at this time. */
};
struct md_notice_list {
	struct md_notice *v;
	size_t n;
};

/* An alert is a trouble that the owner was told of. It stays for some hours after its end, in case it returns. */
struct md_alert {
	char *key; /* This is the finding_key of its findings. */
	char *subject, *cause, *text;
	bool error;
	bool once;        /* Its end is not posted. */
	bool unconfirmed; /* Its finding is gone, but no success has been seen. */
	bool by_doctor;   /* The doctor's checks have made its finding. */
	int64_t since, ended_at;
	uint32_t returns; /* It has come back so many times. */
};

/* Only the leader writes this part. */
struct md_notices_status {
	SCH_LIST(struct md_alert) alerts;
	struct md_notice_list queue; /* The oldest comes first. */
	uint64_t taken;              /* The queue has got the notices of the inbox up to this number. */
	uint64_t delivered;          /* The receiver has taken the notice of the inbox with this number last. */
	uint32_t dropped;            /* So many notices were given up since the receiver last took one. */
	uint32_t attempts;           /* So many attempts to post the first notice of the queue have failed. */
	char *error, *alive_error;   /* The last attempts have failed for these reasons. */
};

struct md_notices {
	struct md_meta meta;
	char *url, *alive_url; /* Either may be NULL. */
	/* Any transaction may add a notice here, and the leader moves it to the queue. */
	struct md_notice_list inbox;
	uint64_t numbered; /* The last notice of the inbox has got this number. */
	struct md_notices_status status;
};
extern const struct schema md_notice_schema, md_alert_schema, md_notices_status_schema, md_notices_schema;

/* Removes the oldest notice of a list that is not empty. */
void md_notices_shift(struct md_notice_list *l);
/* Returns the alert with this key, which may have ended, or NULL. */
struct md_alert *md_alert_find(const struct md_notices_status *st, const char *key);
