/* The work of publish.c with ZeroMQ, for one publisher that doesn't subscribe. publish.h describes the command line.
 * A publication is one frame that begins with its subject.
 */
#include "publish.h"

#include <zmq.h>

/* The bytes that may be queued on each side, as with this library. */
constexpr int ROOM = 4 << 20;

static void *end;

static void check(int result)
{
    if (result < 0)
        fail(zmq_strerror(zmq_errno()));
}

static void set(int option, int value)
{
    check(zmq_setsockopt(end, option, &value, sizeof value));
}

static void *read_messages(void *)
{
    zmq_msg_t message;

    zmq_msg_init(&message);
    for (;;) {
        check(zmq_msg_recv(&message, end, 0));
        deliver((char *)zmq_msg_data(&message) + SUBJECT_LEN, zmq_msg_size(&message) - SUBJECT_LEN);
    }
    return nullptr;
}

static const char *open_socket()
{
    static char endpoint[64];
    size_t len = sizeof endpoint;

    /* XPUB is a PUB that shows its subscriptions, and can wait for room instead of dropping. */
    end = zmq_socket(zmq_ctx_new(), publishes ? ZMQ_XPUB : ZMQ_SUB);
    set(publishes ? ZMQ_SNDHWM : ZMQ_RCVHWM, (int)(ROOM / size));
    if (!publishes) {
        for (int i = 0; i < wanted_count; i++)
            check(zmq_setsockopt(end, ZMQ_SUBSCRIBE, wanted[i], SUBJECT_LEN));
        check(zmq_connect(end, address));
        start_thread(read_messages, nullptr);
        return "";
    }
    set(ZMQ_XPUB_NODROP, 1);
    set(ZMQ_XPUB_VERBOSE, 1);
    set(ZMQ_SNDTIMEO, TIMEOUT_MS);
    set(ZMQ_RCVTIMEO, TIMEOUT_MS);
    check(zmq_bind(end, "tcp://127.0.0.1:*"));
    check(zmq_getsockopt(end, ZMQ_LAST_ENDPOINT, endpoint, &len));
    return endpoint;
}

static void await_subscriptions()
{
    char subscription[1 + SUBJECT_LEN];

    for (long left = members - 1 + (alternates ? wanting : 0); publishes && left > 0; left--)
        check(zmq_recv(end, subscription, sizeof subscription, 0));
}

static void publish(const char *data)
{
    check(zmq_send(end, data - SUBJECT_LEN, SUBJECT_LEN + size, 0));
}

int main(int argc, char **argv)
{
    return run_member(argc, argv, &(struct system){open_socket, await_subscriptions, publish, nullptr});
}
