/* See talk.h: NATS JetStream. The queue's name is the subject, the stream and its pull consumer, which must exist.
 * Each request, including an acknowledgment, names the client's inbox, and gets one message for each task. */
#include "talk.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static size_t ask(struct client *client, char *at, size_t room)
{
    FILE *out = fmemopen(at, room, "w");
    if (!out) fail("fmemopen");
    char inbox[40], payload[PAYLOAD + 1];
    snprintf(inbox, sizeof inbox, "_INBOX.%d.%d", (int)getpid(), client->connection.number);
    if (!client->made) fprintf(out, "CONNECT {\"verbose\":false}\r\nSUB %s 1\r\n", inbox);
    if (client->step == CLAIM)
        fprintf(out, "PUB $JS.API.CONSUMER.MSG.NEXT.%s.%s %s 14\r\n{\"batch\":%4d}\r\n", client->queue,
                client->queue, inbox, client->count);
    for (int i = 0; client->step == ENQUEUE && i < client->count; i++) {
        payload_next(client, payload);
        fprintf(out, "PUB %s %s %d\r\n%s\r\n", client->queue, inbox, PAYLOAD, payload);
    }
    for (int i = 0; client->step == COMPLETE && i < client->count; i++)
        fprintf(out, "PUB %s %s 4\r\n+ACK\r\n", client->tasks[i].id, inbox);
    long size = ftell(out);
    if (fclose(out) || size < 0) fail("a request is too long");
    return (size_t)size;
}

/* Counts the complete messages in `lines`. The server also sends INFO and PING lines, which need no response here. */
static bool whole(struct client *client)
{
    const char *answer = client->connection.answer;
    while (client->lines < client->count) {
        const char *head = strstr(answer + client->scanned, "MSG ");
        const char *body = head ? strchr(head, '\n') : NULL;
        const char *end = body ? strchr(body + 1, '\n') : NULL;
        if (!end) return false;
        if (client->step == CLAIM && sscanf(head, "MSG %*s %*s %100s", client->tasks[client->lines].id) != 1)
            fail("a task has no reply subject");
        client->scanned = (size_t)(end + 1 - answer);
        client->lines++;
    }
    return true;
}

static bool take(struct client *client)
{
    if (client->step == CLAIM) client->claimed = client->count;
    return !strstr(client->connection.answer, "\"error\"");
}

const struct talk talk_nats = {"nats", false, ask, whole, take};
