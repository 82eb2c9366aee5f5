/* A member that uses a NATS server. */
#include "member.h"

#include <nats/nats.h>

static natsConnection *connection;

static void check(natsStatus status)
{
    if (status != NATS_OK)
        fail(natsStatus_GetText(status));
}

static void receive(natsConnection *from, natsSubscription *subscription, natsMsg *message, void *unused)
{
    (void)from, (void)subscription, (void)unused;
    deliver(natsMsg_GetData(message), (size_t)natsMsg_GetDataLength(message));
    natsMsg_Destroy(message);
}

static const char *open_connection(void)
{
    natsOptions *options;

    check(natsOptions_Create(&options));
    check(natsOptions_SetURL(options, address));
    check(natsOptions_SetTimeout(options, TIMEOUT_MS));
    /* By default the client collects publications for a millisecond, which is best for the rate but not for the latency. */
    check(natsOptions_SetSendAsap(options, gap > 0));
    /* By default each subscription has its own thread. The shared pool has one thread, which keeps the order. */
    check(natsOptions_UseGlobalMessageDelivery(options, wanted_count > 1));
    check(natsConnection_Connect(&connection, options));
    natsOptions_Destroy(options);
    return "";
}

static void prepare(void)
{
    natsSubscription *subscription;

    for (int i = 0; i < wanted_count; i++) {
        check(natsConnection_Subscribe(&subscription, connection, wanted[i], receive, NULL));
        check(natsSubscription_SetPendingLimits(subscription, -1, -1));
        check(natsConnection_Flush(connection));
    }
}

static void publish(const char *data)
{
    check(natsConnection_Publish(connection, subject, data, (int)size));
}
