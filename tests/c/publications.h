/* What the programs that test publications share. */
#ifndef PUBLICATIONS_H
#define PUBLICATIONS_H

#include "peer.h"

enum { EXACT = 0, PREFIX = 1 };

static inline void publish(const gossip_pool_t *pool, const char *subject, const char *text)
{
    OK(gossip_pool_publish(pool, subject, text, strlen(text), PATIENCE_MS, &err));
}

/* The next event, which must have this type and tag. */
static inline gossip_event_t *next_event(const gossip_queue_t *queue, int32_t type, uint64_t tag)
{
    gossip_event_t *event;

    EXPECT(GOSSIP_OK, gossip_queue_poll(queue, PATIENCE_MS, &event));
    CHECK(gossip_event_type(event) == type);
    CHECK(gossip_event_tag(event) == tag);
    return event;
}

static inline void expect_publication(const gossip_queue_t *queue, uint64_t tag, const char *subject, const char *text)
{
    gossip_event_t *event = next_event(queue, GOSSIP_EVENT_PUBLICATION, tag);

    CHECK(strcmp(gossip_event_subject(event), subject) == 0);
    CHECK(is_text(event, text));
    gossip_event_free(event);
}

static inline void expect_result(const gossip_queue_t *queue, uint64_t tag, gossip_status_t status)
{
    gossip_event_t *event = next_event(queue, GOSSIP_EVENT_RESULT, tag);

    EXPECT(status, gossip_event_result(event, nullptr));
    gossip_event_free(event);
}

static inline void expect_empty(const gossip_queue_t *queue)
{
    gossip_event_t *event;

    EXPECT(GOSSIP_ERR_AGAIN, gossip_queue_poll(queue, 0, &event));
}

static inline uint64_t pending(const gossip_queue_t *queue)
{
    uint64_t count = 0;

    EXPECT(GOSSIP_OK, gossip_queue_stats(queue, nullptr, nullptr, &count, nullptr));
    return count;
}

#endif
