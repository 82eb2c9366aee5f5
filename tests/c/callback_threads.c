/* The threads that run callbacks, and what a callback may do.
 *
 * The promise                                       is shown by
 * ------------------------------------------------  -------------------------------------------------
 * notifications don't delay questions               a_slow_notification_delays_no_question
 * a question has a deadline                         a_question_without_an_answer_has_a_deadline
 * every function may be called from a callback      callbacks_may_make_blocking_calls; lifecycle.c
 * no callback on the stack of a call                a_callback_can_end_another_node, callbacks_may_make_blocking_calls
 * a shutdown of its own node is refused             a_shutdown_from_a_question_is_refused; lifecycle.c
 * a shutdown of another node is possible            a_callback_can_end_another_node
 */
#include "check.h"

#include <pthread.h>
#include <stdatomic.h>

struct questions {
    gossip_t *own, *other;
    gossip_pool_t *other_pool;
    pthread_mutex_t lock;
    atomic_int asked, notified, shutdown, other_shutdown, ping;
    _Atomic long notified_by, asked_by;
    atomic_int stuck;
};

static int32_t shut_down_when_asked(void *user_data, int32_t, gossip_buffer_t *out)
{
    struct questions *questions = user_data;

    questions->shutdown = gossip_shutdown(questions->own, -1, nullptr);
    questions->asked_by = thread_id();
    questions->asked++;
    EXPECT(GOSSIP_OK, gossip_buffer_append(out, "state", 5));
    return GOSSIP_CB_DONE;
}

static void a_shutdown_from_a_question_is_refused()
{
    struct questions questions = {.own = open_node("asked"), .shutdown = 1};
    gossip_delegate_t delegate = {
        .struct_size = sizeof delegate, .user_data = &questions, .local_state = shut_down_when_asked};
    gossip_t *other = open_node("asking");
    gossip_pool_t *pool = open_pool(questions.own, 1, &delegate), *other_pool = open_pool(other, 1, nullptr);

    OK(gossip_start(questions.own, &err));
    OK(gossip_start(other, &err));
    join_two(other_pool, pool, questions.own);
    CHECK(questions.asked >= 1 && questions.shutdown == GOSSIP_ERR_DEADLOCK);
    CHECK(gossip_is_running(questions.own) && questions.asked_by != thread_id());
    gossip_free(questions.own);
    gossip_free(other);
    gossip_pool_free(pool);
    gossip_pool_free(other_pool);
}

static void end_the_other(void *user_data, const gossip_member_t *)
{
    struct questions *questions = user_data;

    questions->notified_by = thread_id();
    questions->other_shutdown = gossip_shutdown(questions->other, PATIENCE_MS, nullptr);
    questions->notified++;
}

static void a_callback_can_end_another_node()
{
    struct questions questions = {.other = open_node("other"), .other_shutdown = 1};
    gossip_delegate_t delegate = {
        .struct_size = sizeof delegate, .user_data = &questions, .notify_join = end_the_other};
    gossip_t *node = open_node("node");
    gossip_pool_t *pool = open_pool(node, 1, &delegate);

    OK(gossip_start(questions.other, &err));
    OK(gossip_start(node, &err));
    EVENTUALLY(questions.notified == 1);
    CHECK(questions.other_shutdown == GOSSIP_OK && questions.notified_by != thread_id());
    gossip_free(node);
    gossip_free(questions.other);
    gossip_pool_free(pool);
}

static void stay_in_the_notification(void *user_data, const gossip_member_t *)
{
    struct questions *questions = user_data;

    questions->notified++;
    pthread_mutex_lock(&questions->lock);
    pthread_mutex_unlock(&questions->lock);
}

static int32_t answer(void *user_data, int32_t, gossip_buffer_t *)
{
    struct questions *questions = user_data;

    questions->asked++;
    if (questions->stuck) {
        pthread_mutex_lock(&questions->lock);
        pthread_mutex_unlock(&questions->lock);
    }
    return GOSSIP_CB_DONE;
}

/* Another node joins while a notification, or the answer to its question, does not come. */
static void joins_although(int stuck_in_the_question)
{
    struct questions questions = {.lock = PTHREAD_MUTEX_INITIALIZER, .stuck = stuck_in_the_question};
    gossip_delegate_t delegate = {
        .struct_size = sizeof delegate,
        .user_data = &questions,
        .notify_join = stuck_in_the_question ? nullptr : stay_in_the_notification,
        .local_state = answer,
    };
    gossip_t *node = open_node("node"), *other = open_node("other");
    gossip_pool_config_t *config = fast_pool(1);
    gossip_pool_t *pool, *other_pool = open_pool(other, 1, nullptr);

    OK(gossip_pool_config_set(config, "query_timeout_ms", "50", &err));
    OK(gossip_register_pool(node, config, &delegate, &pool, &err));
    gossip_pool_config_free(config);
    pthread_mutex_lock(&questions.lock);
    OK(gossip_start(node, &err));
    OK(gossip_start(other, &err));
    EVENTUALLY(stuck_in_the_question || questions.notified == 1);
    /* A question is skipped if its time is up before its thread runs. Then the other node joins again. */
    EVENTUALLY((join_two(other_pool, pool, node), questions.asked >= 1));
    CHECK(stuck_in_the_question || questions.notified == 1);
    pthread_mutex_unlock(&questions.lock);
    gossip_free(node);
    gossip_free(other);
    gossip_pool_free(pool);
    gossip_pool_free(other_pool);
}

static void a_slow_notification_delays_no_question()
{
    joins_although(0);
}

static void a_question_without_an_answer_has_a_deadline()
{
    joins_although(1);
}

static void ping_who_joined(void *user_data, const gossip_member_t *member)
{
    struct questions *questions = user_data;

    if (strcmp(gossip_member_name(member, nullptr), "joining") != 0)
        return;
    questions->notified_by = thread_id();
    questions->ping = gossip_pool_ping(questions->other_pool, member, PATIENCE_MS, nullptr, nullptr);
    questions->notified++;
}

static void callbacks_may_make_blocking_calls()
{
    struct questions questions = {.ping = 1};
    gossip_delegate_t delegate = {
        .struct_size = sizeof delegate, .user_data = &questions, .notify_join = ping_who_joined};
    gossip_t *node = open_node("node"), *other = open_node("joining");
    gossip_pool_t *other_pool = open_pool(other, 1, nullptr);

    questions.other_pool = open_pool(node, 1, &delegate);
    OK(gossip_start(node, &err));
    OK(gossip_start(other, &err));
    join_two(questions.other_pool, other_pool, other);
    EVENTUALLY(questions.notified == 1);
    CHECK(questions.ping == GOSSIP_OK);
    CHECK(questions.notified_by != thread_id()); /* not on the stack of the join */
    gossip_free(node);
    gossip_free(other);
    gossip_pool_free(questions.other_pool);
    gossip_pool_free(other_pool);
}

int main()
{
    start_watchdog();
    a_shutdown_from_a_question_is_refused();
    a_callback_can_end_another_node();
    a_slow_notification_delays_no_question();
    a_question_without_an_answer_has_a_deadline();
    callbacks_may_make_blocking_calls();
    return 0;
}
