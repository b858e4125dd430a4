/* The Model Context Protocol: turns a JSON-RPC message into a call, and the call's response into a JSON-RPC
 * response. This code knows nothing about connections. README.md describes the design. */
#ifndef COORDD_API_MCP_MCP_H
#define COORDD_API_MCP_MCP_H

#include "api/call/mailbox.h"
#include "api/call/problem.h"

/* The values of these request headers. `data` is NULL for a header that is absent. */
struct mcp_headers {
    struct slice version; /* MCP-Protocol-Version */
    struct slice method;  /* Mcp-Method */
    struct slice name;    /* Mcp-Name */
};

enum { MCP_ID_MAX = 256 };

/* What the response to a request must know about it. It owns no memory, so it can outlive the call. */
struct mcp_request {
    char id[MCP_ID_MAX + 1];      /* the request's ID as JSON text; empty if it has no valid one */
    bool modern;                  /* The client speaks the revision that has no `initialize`. */
    const struct operation *tool; /* the operation of tools/call; NULL for any other method */
};

enum mcp_step {
    MCP_RESPOND, /* The response is in `out`, and its HTTP status in *status. */
    MCP_REJECT,  /* The tool's arguments are invalid. Pass `problem` to mcp_write_problem. */
    MCP_SUBMIT,  /* The call has its operation and its arguments. */
};

enum mcp_step mcp_read(struct mcp_request *request, const struct mcp_headers *headers, struct slice body,
                       struct call *call, struct problem *problem, int *status, struct buffer *out);

/* Returns true if a problem is the result of a tool, which the model reads. Any other problem concerns the
 * host, and is sent as an HTTP error. */
static inline bool mcp_is_tool_result(const struct mcp_request *request, enum outcome outcome)
{
    return request->tool && outcome != OUTCOME_UNAUTHENTICATED;
}
void mcp_write_problem(const struct mcp_request *request, const struct problem *problem, struct buffer *out);

/* Writes the response to a call. Returns false and sets `problem` instead if it must be an HTTP error. */
bool mcp_write_response(const struct mcp_request *request, const struct call *call, struct problem *problem,
                        struct buffer *out);

#endif
