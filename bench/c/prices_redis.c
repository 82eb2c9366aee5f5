/* prices_redis PORT publishes|stores subscribes|quiet: the worker of prices.h with a Redis server. */
#include "prices.h"
#include "redis_client.h"

static struct redis commands;
static bool publishes;

static void *observe(void *)
{
    for (;;) {
        redisReply *reply = next_reply(commands);
        note_arrival(reply->element[2]->str);
        freeReplyObject(reply);
    }
    return nullptr;
}

static void open_store(char **arguments)
{
    pthread_t thread;

    commands = connect_to_redis(atoi(arguments[0]));
    publishes = strcmp(arguments[1], "publishes") == 0;
    if (strcmp(arguments[2], "subscribes") != 0)
        return;
    redisAppendCommand(commands.context, "SUBSCRIBE prices");
    freeReplyObject(next_reply(commands));
    if (pthread_create(&thread, nullptr, observe, nullptr) != 0)
        die("observing");
}

static void put(const char *key, const char *value)
{
    redisAppendCommand(commands.context, "SET %s %b", key, value, (size_t)VALUE_SIZE);
    if (publishes) {
        redisAppendCommand(commands.context, "PUBLISH prices %b%s", value, (size_t)VALUE_SIZE, key);
        freeReplyObject(next_reply(commands));
    }
    freeReplyObject(next_reply(commands));
}

static void get(const char *key)
{
    redisAppendCommand(commands.context, "GET %s", key);
    freeReplyObject(next_reply(commands));
}
