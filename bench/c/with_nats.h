/* A member that uses a NATS server. */
#include "member.h"
#include "nats_client.h"

static natsConnection *connection;

static void receive(natsConnection *, natsSubscription *, natsMsg *message, void *)
{
    deliver(natsMsg_GetData(message), (size_t)natsMsg_GetDataLength(message));
    natsMsg_Destroy(message);
}

static const char *open_connection()
{
    natsOptions *options = options_for(address, TIMEOUT_MS);

    /* By default the client collects publications for a millisecond, which is best for the rate but not for the latency. */
    check(natsOptions_SetSendAsap(options, gap > 0));
    /* By default each subscription has its own thread. The shared pool has one thread, which keeps the order. */
    check(natsOptions_UseGlobalMessageDelivery(options, wanted_count > 1));
    connection = connect_with(options);
    return "";
}

static void prepare()
{
    natsSubscription *subscription;

    for (int i = 0; i < wanted_count; i++) {
        check(natsConnection_Subscribe(&subscription, connection, wanted[i], receive, nullptr));
        check(natsSubscription_SetPendingLimits(subscription, -1, -1));
        check(natsConnection_Flush(connection));
    }
}

static void publish(const char *data)
{
    check(natsConnection_Publish(connection, subject, data, (int)size));
}
