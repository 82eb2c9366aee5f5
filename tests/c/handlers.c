/* gossip_pool_serve_with: its threads, and when `destroy` is called. */
#include "peer.h"

#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>

static struct peer ada;
static atomic_int begun, running, destroyed, may_return;

static void reset()
{
    begun = running = destroyed = may_return = 0;
    ada = start_peer(open_node("ada"), patient_pool(), nullptr);
}

static void destroy(void *user_data)
{
    CHECK(user_data == &ada && running == 0);
    destroyed++;
}

static gossip_status_t serve(const char *topic, size_t threads, gossip_handler_cb_t handler)
{
    return gossip_pool_serve_with(ada.pool, topic, threads, handler, &ada, destroy, nullptr);
}

static void start_request()
{
    OK(gossip_pool_request_async(ada.pool, "ada", "work", nullptr, 0, PATIENCE_MS, ada.queue, 0, &err));
}

static gossip_status_t next_result()
{
    gossip_event_t *event = await(ada.queue, GOSSIP_EVENT_RESULT);
    const gossip_status_t status = gossip_event_result(event, nullptr);

    gossip_event_free(event);
    return status;
}

static void reply(void *user_data, const gossip_event_t *request)
{
    CHECK(user_data == &ada);
    gossip_event_reply_bytes(request, "done", 4);
}

static void reply_when_allowed(void *user_data, const gossip_event_t *request)
{
    running++;
    begun++;
    EVENTUALLY(may_return);
    reply(user_data, request);
    running--;
}

/* Starts three requests, of which two threads begin two. */
static void fill_two_threads()
{
    EXPECT(GOSSIP_OK, serve("work", 2, reply_when_allowed));
    for (int i = 0; i < 3; i++)
        start_request();
    /* Requests arrive in order, so the third has been queued when this one is refused. */
    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_pool_request(ada.pool, "ada", "other", nullptr, 0, PATIENCE_MS, nullptr, nullptr));
    EVENTUALLY(running == 2);
}

static void stopping_lets_the_queued_requests_finish()
{
    reset();
    fill_two_threads();

    OK(gossip_pool_serve(ada.pool, "work", 0, nullptr, 0, &err));
    start_request();
    EXPECT(GOSSIP_ERR_NOT_TAKEN, next_result());
    CHECK(destroyed == 0);
    may_return = 1;

    for (int i = 0; i < 3; i++)
        EXPECT(GOSSIP_OK, next_result());
    EVENTUALLY(destroyed == 1);
    EXPECT(GOSSIP_OK, serve("work", 1, reply));
    start_request();
    EXPECT(GOSSIP_OK, next_result());
    free_peer(ada);
    CHECK(destroyed == 2);
}

static void a_shutdown_waits_for_running_handlers_and_begins_no_more()
{
    reset();
    fill_two_threads();

    EXPECT(GOSSIP_ERR_TIMEOUT, gossip_pool_shutdown(ada.pool, 1, nullptr));
    CHECK(destroyed == 0);
    may_return = 1;
    OK(gossip_pool_shutdown(ada.pool, PATIENCE_MS, &err));

    CHECK(destroyed == 1 && begun == 2);
    EXPECT(GOSSIP_ERR_CLOSED, serve("work", 1, reply));
    CHECK(destroyed == 2);
    free_peer(ada);
}

static void a_failed_call_destroys_before_it_returns()
{
    reset();
    EXPECT(GOSSIP_OK, serve("work", 1, reply));

    EXPECT(GOSSIP_ERR_INVALID_STATE, serve("work", 3, reply));
    EXPECT(GOSSIP_ERR_INVALID_ARG, serve("", 1, reply));
    EXPECT(GOSSIP_ERR_INVALID_ARG, serve("other", 0, reply));
    EXPECT(GOSSIP_ERR_INVALID_ARG, serve("other", SIZE_MAX, reply));
    EXPECT(GOSSIP_ERR_NULL_ARG, serve(nullptr, 1, reply));
    EXPECT(GOSSIP_ERR_NULL_ARG, serve("other", 1, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_serve_with(nullptr, "other", 1, reply, &ada, destroy, nullptr));

    CHECK(destroyed == 7);
    start_request();
    EXPECT(GOSSIP_OK, next_result());
    free_peer(ada);
}

static void give_up(void *, const gossip_event_t *)
{
    if (begun++ == 0)
        EXPECT(GOSSIP_OK, gossip_callback_failed("as a test"));
}

static void a_handler_that_does_not_respond_fails_the_request()
{
    reset();
    EXPECT(GOSSIP_OK, serve("work", 1, give_up));

    for (int i = 0; i < 2; i++) {
        start_request();
        EXPECT(GOSSIP_ERR_REQUEST_FAILED, next_result());
    }

    CHECK(counted(ada.pool, "callback_panics") == 1);
    free_peer(ada);
}

static void end_everything(void *user_data, const gossip_event_t *request)
{
    sigset_t blocked;

    running++;
    CHECK(pthread_sigmask(SIG_BLOCK, nullptr, &blocked) == 0 && sigismember(&blocked, SIGPIPE));
    EXPECT(GOSSIP_ERR_DEADLOCK, gossip_pool_shutdown(ada.pool, PATIENCE_MS, nullptr));
    EXPECT(GOSSIP_ERR_DEADLOCK, gossip_shutdown(ada.node, PATIENCE_MS, nullptr));
    OK(gossip_pool_serve(ada.pool, "work", 0, nullptr, 0, &err));
    reply(user_data, request);
    OK(gossip_leave(ada.node, PATIENCE_MS, &err));
    gossip_free(ada.node);
    running--;
}

static void a_handler_may_stop_leave_and_free_its_node()
{
    reset();
    EXPECT(GOSSIP_OK, serve("work", 2, end_everything));

    start_request();

    EXPECT(GOSSIP_OK, next_result());
    EVENTUALLY(destroyed == 1 && is_single_threaded(SANITIZER));
    gossip_pool_free(ada.pool);
    gossip_queue_free(ada.queue);
}

static void a_node_that_never_starts_destroys_its_handler()
{
    destroyed = 0;
    ada = (struct peer){.node = open_node("ada")};
    ada.pool = open_pool(ada.node, 1, nullptr);
    EXPECT(GOSSIP_OK, serve("work", 2, reply));

    free_peer(ada);

    CHECK(destroyed == 1);
}

static void a_forked_child_has_no_handler()
{
    int status;

    reset();
    EXPECT(GOSSIP_OK, serve("work", 1, reply));

    const pid_t child = fork();
    if (child == 0) {
        EXPECT(GOSSIP_ERR_FORKED, gossip_pool_serve_with(ada.pool, "other", 1, reply, nullptr, nullptr, nullptr));
        free_peer(ada);
        CHECK(destroyed == 0);
        execlp("true", "true", (char *)nullptr);
        _exit(1);
    }

    CHECK(waitpid(child, &status, 0) == child && status == 0);
    start_request();
    EXPECT(GOSSIP_OK, next_result());
    free_peer(ada);
}

int main()
{
    start_watchdog();
    stopping_lets_the_queued_requests_finish();
    a_shutdown_waits_for_running_handlers_and_begins_no_more();
    a_failed_call_destroys_before_it_returns();
    a_handler_that_does_not_respond_fails_the_request();
    a_handler_may_stop_leave_and_free_its_node();
    a_node_that_never_starts_destroys_its_handler();
    a_forked_child_has_no_handler();
    EVENTUALLY(is_single_threaded(SANITIZER));
    return 0;
}
