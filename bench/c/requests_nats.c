/* The work of requests.c with a NATS server: the caller and the replier each have a connection to it. measure.h describes
 * the command line; in place of the mode it has the server's address.
 */
#include "measure.h"
#include "nats_client.h"

#include <semaphore.h>

static natsConnection *caller;
static sem_t replies;

static void respond(natsConnection *connection, natsSubscription *, natsMsg *request, void *)
{
    const char *bytes = natsMsg_GetData(request);

    count_arrival((const unsigned char *)bytes, (size_t)natsMsg_GetDataLength(request));
    check(natsConnection_Publish(connection, natsMsg_GetReply(request), bytes, (int)reply_size()));
    natsMsg_Destroy(request);
}

static void count_reply(natsConnection *, natsSubscription *, natsMsg *reply, void *)
{
    natsMsg_Destroy(reply);
    sem_post(&replies);
}

/* A program with one request in flight uses the blocking call. */
static void call()
{
    natsMsg *reply = nullptr;

    if (in_flight == 1)
        check(natsConnection_Request(&reply, caller, "echo", data, (int)size, TIMEOUT_MS));
    else
        check(natsConnection_PublishRequest(caller, "echo", "replies", data, (int)size));
    natsMsg_Destroy(reply);
}

static long await_reply()
{
    if (in_flight > 1 && sem_wait(&replies) != 0)
        die("sem_wait");
    return 1;
}

static natsConnection *subscriber(const char *subject, natsMsgHandler handler)
{
    natsOptions *options = options_for(mode, TIMEOUT_MS);
    natsSubscription *subscription;

    /* By default the client collects publications for a millisecond, which helps only with many in flight. */
    check(natsOptions_SetSendAsap(options, in_flight == 1));
    natsConnection *connection = connect_with(options);
    check(natsConnection_Subscribe(&subscription, connection, subject, handler, nullptr));
    check(natsConnection_Flush(connection));
    return connection;
}

int main(int argc, char **argv)
{
    read_arguments(argc, argv, argc == 5 ? argv[1] : "ADDRESS");
    sem_init(&replies, 0, 0);
    subscriber("echo", respond);
    caller = subscriber("replies", count_reply);
    const int status = measure(call, await_reply);
    /* The library's exit handlers would run beside its threads. */
    fflush(stdout);
    _exit(status);
}
