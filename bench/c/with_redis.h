/* A member that uses a Redis server. */
#include "member.h"

#include <hiredis.h>

/* The bytes of data that a publisher collects for one write. */
enum { PIPELINE = 64 << 10 };

/* A connection that has subscribed can't publish. */
static redisContext *publishing, *subscribing;
static size_t buffered;

static void check(const redisContext *context, int status)
{
    if (status != REDIS_OK)
        fail(context->errstr);
}

static redisContext *connect_to_server(void)
{
    redisContext *context = redisConnect("127.0.0.1", atoi(strrchr(address, ':') + 1));

    if (context == NULL || context->err)
        fail(context ? context->errstr : "out of memory");
    /* By default hiredis frees its buffer whenever more than 16 KiB of it are unused. */
    context->reader->maxbuf = 0;
    return context;
}

static redisReply *next_reply(void)
{
    void *reply;

    check(subscribing, redisGetReply(subscribing, &reply));
    return reply;
}

static void *read_messages(void *unused)
{
    for (;;) {
        redisReply *reply = next_reply();
        if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 3)
            fail("the server has sent something other than a message");
        deliver(reply->element[2]->str, reply->element[2]->len);
        freeReplyObject(reply);
    }
    return unused;
}

static const char *open_connections(void)
{
    if (publishes) {
        publishing = connect_to_server();
        /* The publisher then never waits for the server, and the server has less to write. */
        check(publishing, redisAppendCommand(publishing, "CLIENT REPLY OFF"));
    }
    if (wanted_count > 0)
        subscribing = connect_to_server();
    return "";
}

static void prepare(void)
{
    for (int i = 0; i < wanted_count; i++) {
        check(subscribing, redisAppendCommand(subscribing, "SUBSCRIBE %s", wanted[i]));
        freeReplyObject(next_reply());
    }
    if (wanted_count > 0)
        start_thread(read_messages, NULL);
}

static void flush(void)
{
    for (int is_done = 0; !is_done;)
        check(publishing, redisBufferWrite(publishing, &is_done));
    buffered = 0;
}

static void publish(const char *data)
{
    const char *words[] = {"PUBLISH", subject, data};
    const size_t lens[] = {strlen("PUBLISH"), strlen(subject), size};

    check(publishing, redisAppendCommandArgv(publishing, 3, words, lens));
    buffered += size;
    if (buffered >= PIPELINE)
        flush();
}
