/* prices_redis PORT publishes|stores subscribes|quiet: the worker of prices.h with a Redis server. */
#include "prices.h"

#include <hiredis.h>

static redisContext *commands;
static int publishes;

static redisReply *next_reply(redisContext *context)
{
    void *received;

    if (context == NULL || redisGetReply(context, &received) != REDIS_OK)
        die("reading a reply");
    redisReply *reply = received;
    if (reply->type == REDIS_REPLY_ERROR || reply->type == REDIS_REPLY_NIL)
        die("a command has failed");
    return reply;
}

static void *observe(void *context)
{
    for (;;) {
        redisReply *reply = next_reply(context);
        note_arrival(reply->element[2]->str);
        freeReplyObject(reply);
    }
    return NULL;
}

static void open_store(char **arguments)
{
    pthread_t thread;

    commands = redisConnect("127.0.0.1", atoi(arguments[0]));
    publishes = strcmp(arguments[1], "publishes") == 0;
    if (strcmp(arguments[2], "subscribes") != 0)
        return;
    redisAppendCommand(commands, "SUBSCRIBE prices");
    freeReplyObject(next_reply(commands));
    if (pthread_create(&thread, NULL, observe, commands) != 0)
        die("observing");
}

static void put(const char *key, const char *value)
{
    redisAppendCommand(commands, "SET %s %b", key, value, (size_t)VALUE_SIZE);
    if (publishes) {
        redisAppendCommand(commands, "PUBLISH prices %b%s", value, (size_t)VALUE_SIZE, key);
        freeReplyObject(next_reply(commands));
    }
    freeReplyObject(next_reply(commands));
}

static void get(const char *key)
{
    redisAppendCommand(commands, "GET %s", key);
    freeReplyObject(next_reply(commands));
}
