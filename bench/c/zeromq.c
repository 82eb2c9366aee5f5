/* The work of requests.c with ZeroMQ: a DEALER calls a ROUTER over TCP. Each has a context, and so a network thread, of
 * its own. measure.h describes the command line; the mode is `default`, or `curve` for encryption.
 */
#include "measure.h"

#include <pthread.h>
#include <zmq.h>

/* From this size on, a request is sent without a copy. */
constexpr int LARGE = 1 << 16;

static void *dealer;

static void *respond(void *router)
{
    zmq_msg_t caller, request;

    zmq_msg_init(&caller);
    zmq_msg_init(&request);
    while (zmq_msg_recv(&caller, router, 0) >= 0 && zmq_msg_recv(&request, router, 0) >= 0) {
        count_arrival(zmq_msg_data(&request), zmq_msg_size(&request));
        if (zmq_msg_send(&caller, router, ZMQ_SNDMORE) < 0 || zmq_send(router, zmq_msg_data(&request), reply_size(), 0) < 0)
            break;
    }
    die("respond");
    return nullptr;
}

static void call()
{
    /* The next call changes the data, so only a single request can borrow it. */
    const bool borrows = size >= LARGE && in_flight == 1;

    if ((borrows ? zmq_send_const(dealer, data, size, 0) : zmq_send(dealer, data, size, 0)) < 0)
        die("zmq_send");
}

static long await_reply()
{
    unsigned char reply[REPLY_MAX];

    if (zmq_recv(dealer, reply, sizeof reply, 0) != (int)reply_size())
        die("zmq_recv");
    return 1;
}

static void use_curve(void *router)
{
    char public_key[41], secret_key[41];
    const int yes = 1;

    if (zmq_curve_keypair(public_key, secret_key) < 0 || zmq_setsockopt(router, ZMQ_CURVE_SERVER, &yes, sizeof yes) < 0
        || zmq_setsockopt(router, ZMQ_CURVE_SECRETKEY, secret_key, sizeof secret_key) < 0
        || zmq_setsockopt(dealer, ZMQ_CURVE_SERVERKEY, public_key, sizeof public_key) < 0)
        die("the server's key for CURVE");
    if (zmq_curve_keypair(public_key, secret_key) < 0
        || zmq_setsockopt(dealer, ZMQ_CURVE_PUBLICKEY, public_key, sizeof public_key) < 0
        || zmq_setsockopt(dealer, ZMQ_CURVE_SECRETKEY, secret_key, sizeof secret_key) < 0)
        die("the caller's key for CURVE");
    /* CURVE negotiates nothing: RFC 26 of ZeroMQ prescribes this cipher. */
    strcpy(cipher, "XSalsa20-Poly1305");
}

int main(int argc, char **argv)
{
    char endpoint[64];
    size_t len = sizeof endpoint;
    pthread_t thread;

    read_arguments(argc, argv, "default|curve");
    void *router = zmq_socket(zmq_ctx_new(), ZMQ_ROUTER);
    dealer = zmq_socket(zmq_ctx_new(), ZMQ_DEALER);
    if (mode_is("curve"))
        use_curve(router);
    if (zmq_bind(router, "tcp://127.0.0.1:*") < 0 || zmq_getsockopt(router, ZMQ_LAST_ENDPOINT, endpoint, &len) < 0)
        die("zmq_bind");
    if (zmq_connect(dealer, endpoint) < 0)
        die("zmq_connect");
    if (pthread_create(&thread, nullptr, respond, router) != 0)
        die("pthread_create");
    return measure(call, await_reply);
}
