/* A running node with a pool and a queue. */
#ifndef PEER_H
#define PEER_H

#include "queue.h"

struct peer {
    gossip_t *node;
    gossip_pool_t *pool;
    gossip_queue_t *queue;
};

/* A configuration in which a busy machine makes no member fail. */
static inline gossip_pool_config_t *patient_pool()
{
    gossip_pool_config_t *config = fast_pool(1);

    OK(gossip_pool_config_set(config, "probe_interval_ms", "30000", &err));
    OK(gossip_pool_config_set(config, "probe_timeout_ms", "15000", &err));
    return config;
}

/* Starts `node` and frees `config`. Events go to the delegate or, if it is NULL, to the queue. */
static inline struct peer start_peer(gossip_t *node, gossip_pool_config_t *config, const gossip_delegate_t *delegate)
{
    struct peer peer = {.node = node, .queue = open_queue(ROOMY)};

    OK(gossip_pool_config_set_queue(config, delegate == nullptr ? peer.queue : nullptr, 0, GOSSIP_ASK_NOTHING, &err));
    OK(gossip_register_pool(node, config, delegate, &peer.pool, &err));
    gossip_pool_config_free(config);
    OK(gossip_start(node, &err));
    return peer;
}

static inline void free_peer(struct peer peer)
{
    gossip_free(peer.node);
    gossip_pool_free(peer.pool);
    gossip_queue_free(peer.queue);
}

#endif
