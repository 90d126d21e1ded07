/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/shutdown_stage.h"

bool shutdown_waits(enum shutdown_stage stage, const struct shutdown_facts *f)
{
	switch (stage) {
	case SHUTDOWN_MOVE:
		return f->moves && f->in_service && f->silent_ms < SHUTDOWN_SILENCE_MS &&
		       f->stage_ms < SHUTDOWN_MOVE_MS;
	case SHUTDOWN_STOP:
		return f->containers && f->stage_ms < SHUTDOWN_GRACES * f->grace_ms + SHUTDOWN_SPARE_MS;
	case SHUTDOWN_LAST_WORK:
		return f->works;
	case SHUTDOWN_ADDRESSES:
		return f->has_addresses && f->total_ms < SHUTDOWN_ADDRESSES_MS;
	case SHUTDOWN_OVER:
		break;
	}
	return false;
}
