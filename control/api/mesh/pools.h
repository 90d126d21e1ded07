/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the routes under /_mesh/pools. */
#pragma once

struct req;

void api_pool_list(struct req *r);
void api_pool_inspect(struct req *r);
void api_pool_create(struct req *r);
void api_pool_update(struct req *r);
void api_pool_remove(struct req *r);
void api_pool_evict(struct req *r);
