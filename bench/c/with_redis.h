/* A member that uses a Redis server. */
#include "member.h"
#include "redis_client.h"

/* The bytes of data that a publisher collects for one write. */
constexpr int PIPELINE = 64 << 10;

/* A connection that has subscribed can't publish. */
static struct redis publishing, subscribing;
static size_t buffered;

static void *read_messages(void *)
{
    for (;;) {
        redisReply *reply = next_reply(subscribing);
        if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 3)
            fail("the server has sent something other than a message");
        deliver(reply->element[2]->str, reply->element[2]->len);
        freeReplyObject(reply);
    }
    return nullptr;
}

static const char *open_connections()
{
    const int port = atoi(strrchr(address, ':') + 1);

    if (publishes) {
        publishing = connect_to_redis(port);
        /* The publisher then never waits for the server, and the server has less to write. */
        check(publishing, redisAppendCommand(publishing.context, "CLIENT REPLY OFF"));
    }
    if (wanted_count > 0)
        subscribing = connect_to_redis(port);
    return "";
}

static void prepare()
{
    for (int i = 0; i < wanted_count; i++) {
        check(subscribing, redisAppendCommand(subscribing.context, "SUBSCRIBE %s", wanted[i]));
        freeReplyObject(next_reply(subscribing));
    }
    if (wanted_count > 0)
        start_thread(read_messages, nullptr);
}

static void flush()
{
    send_commands(publishing);
    buffered = 0;
}

static void publish(const char *data)
{
    const char *words[] = {"PUBLISH", subject, data};
    const size_t lens[] = {strlen("PUBLISH"), strlen(subject), size};

    check(publishing, redisAppendCommandArgv(publishing.context, 3, words, lens));
    buffered += size;
    if (buffered >= PIPELINE)
        flush();
}
