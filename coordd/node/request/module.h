/* The state of the request module: the calls in flight, and this node's session. */
#ifndef COORDD_NODE_REQUEST_MODULE_H
#define COORDD_NODE_REQUEST_MODULE_H

#include "coordd/node/request/writes/admission.h"
#include "coordd/node/request/access/authorize.h"
#include "coordd/node/request/handoffs/batching.h"
#include "coordd/node/request/writes/costs.h"
#include "coordd/node/request/access/denied_waits.h"
#include "coordd/node/request/writes/follower_streams.h"
#include "coordd/node/request/history_care.h"
#include "coordd/node/request/history_space.h"
#include "coordd/node/request/writes/idle_follower.h"
#include "coordd/node/request/access/journal_writer.h"
#include "coordd/node/request/access/jwt_callers.h"
#include "coordd/node/request/handoffs/known_ttls.h"
#include "coordd/node/request/loss_probe.h"
#include "coordd/node/request/access/open_ports.h"
#include "coordd/node/request/access/port_problems.h"
#include "coordd/node/request/places.h"
#include "coordd/node/request/postponed.h"
#include "coordd/node/request/handoffs/presence.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/node/request/reads/question_read.h"
#include "coordd/node/request/reads/question_remote.h"
#include "coordd/node/request/reads/question_renewal.h"
#include "coordd/node/request/reads/reads.h"
#include "coordd/node/request/handoffs/receipts.h"
#include "coordd/node/request/reads/renewals.h"
#include "coordd/node/request/requests.h"
#include "coordd/node/request/session.h"
#include "coordd/node/request/writes/suspension.h"
#include "coordd/node/request/reads/time_barrier.h"

struct request_module {
    struct session session;
    struct proposals proposals;
    struct follower_streams follower_streams;
    struct batching batching;
    struct presence presence;
    struct receipts receipts;
    struct idle_follower idle_follower;
    struct questions questions;
    struct forwarding forwarding;
    struct delegating delegating;
    struct loss_probe loss_probe;
    struct renewals renewals;
    struct reads reads;
    struct admission admission;
    struct costs costs;
    struct link_window link_window;
    struct known_ttls known_ttls;
    struct places places;
    struct postponed postponed;
    struct time_barrier time_barrier;
    struct authorization authorization;
    struct history_care history_care;
    struct history_space history_space;
    struct denied_waits denied_waits;
    struct open_ports open_ports;
    struct port_problems port_problems;
    struct jwt_callers jwt_callers;
    struct journal_writer journal_writer;
    struct suspension suspension;
};

#endif
