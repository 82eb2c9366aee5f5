// The calls of the C library that main.js needs. Requests, publications and results all arrive in one event queue.
// One thread of Node's pool waits for that queue, so the event loop stays free however many calls are running.
"use strict";
const { promisify } = require("node:util");
const koffi = require("koffi");

// gossip.constants.json, beside gossip.h, lists all constants.
const [OK, TIMEOUT, BUFFER_TOO_SMALL, NOT_FOUND] = [0, -7, -8, -10];
const [RESULT, REQUEST, PUBLICATION, PUBLICATIONS_LOST] = [20, 26, 28, 29];
const INCOMPLETE = 3;

const TIMEOUT_MS = 10_000;
const READY_TIMEOUT_MS = 30_000;
const POLL_MS = 200; // process.exit waits for a running poll
const BATCH = 64; // events between two turns of the event loop
const MAX_REQUESTS = 64; // unanswered requests of one topic; further callers try another server

const library = koffi.load("libgossip.so");
const ERR = "_Out_ void **err";
const QUEUED = `void *queue, uint64_t tag, ${ERR}`;
const c = {};
for (const declaration of [
  `int gossip_open(const char **settings, void *queue, _Out_ void **node, _Out_ void **pool, ${ERR})`,
  "void gossip_free(void *node)",
  `int gossip_pool_wait_ready_async(void *pool, int timeout, ${QUEUED})`,
  `int gossip_pool_subscribe_async(void *pool, str subject, int is_prefix, ${QUEUED})`,
  `int gossip_pool_publish_async(void *pool, str subject, void *data, size_t len, int timeout, ${QUEUED})`,
  `int gossip_pool_serve(void *pool, str topic, size_t limit, ${QUEUED})`,
  `int gossip_pool_call_async(void *pool, str topic, void *key, size_t key_len, void *data, size_t len, int timeout, ${QUEUED})`,
  `int gossip_pool_get(void *pool, str key, void *buf, size_t cap, _Out_ size_t *len, ${ERR})`,
  `int gossip_pool_leave_async(void *pool, int timeout, ${QUEUED})`,
  "void gossip_pool_free(void *pool)",
  "int gossip_queue_new(size_t max_events, size_t max_bytes, _Out_ void **queue)",
  "int gossip_queue_poll(void *queue, int timeout, _Out_ void **event)",
  "int gossip_queue_close(void *queue)",
  "void gossip_queue_free(void *queue)",
  "int gossip_event_type(void *event)",
  "uint64_t gossip_event_tag(void *event)",
  "str gossip_event_subject(void *event)",
  "void *gossip_event_data(void *event, _Out_ size_t *len)",
  "int gossip_event_readiness(void *event)",
  `int gossip_event_result(void *event, ${ERR})`,
  "int gossip_event_reply_bytes(void *event, void *data, size_t len)",
  "void gossip_event_free(void *event)",
  "str gossip_error_message(void *err)",
  "void gossip_error_free(void *err)",
]) {
  c[declaration.match(/gossip_(\w+)/)[1]] = library.func(declaration);
}
const pollOnThread = promisify(c.queue_poll.async);

/** Converts the result of a function whose last parameter is `err`. */
function check(status, [err]) {
  if (status === OK) return;
  const message = c.error_message(err);
  c.error_free(err);
  throw Object.assign(new Error(message), { status });
}

function invoke(func, ...args) {
  const err = [null];
  check(func(...args, err), err);
}

/** Returns a copy, which outlives the event. */
function dataOf(event) {
  const size = [0];
  const data = c.event_data(event, size);
  return Buffer.from(size[0] ? koffi.decode(data, "uint8_t", size[0]) : []);
}

/** A member of one pool. Data is a Buffer. Subjects, topics and keys are C strings, so they must not contain a zero byte. */
class Node {
  #node;
  #pool;
  #queue;
  #polling;
  #lastTag = 0;
  #results = new Map();
  #handlers = new Map();

  static async open(settings) {
    const [node, pool, err] = [[null], [null], [null]];
    const texts = [...Object.entries(settings).flat().map(String), null];
    check(await promisify(c.open.async)(texts, null, node, pool, err), err);
    return new Node(node[0], pool[0]);
  }

  constructor(node, pool) {
    const queue = [null];
    c.queue_new(10_000, 64 << 20, queue); // fails only for a limit of 0
    [this.#node, this.#pool, this.#queue] = [node, pool, queue[0]];
    this.#polling = this.#poll();
  }

  /** Waits until the node has joined and loaded the map, or has found no other member. */
  async waitReady() {
    const readiness = await this.#start(c.pool_wait_ready_async, [READY_TIMEOUT_MS], { read: c.event_readiness });
    if (readiness === INCOMPLETE) throw new Error("the node is not ready; its warnings give the reason");
  }

  /** Passes the publications under a prefix to `receive`, in order. It calls `lost` if some may be missing. */
  async subscribe(prefix, receive, lost) {
    const tag = ++this.#lastTag;
    this.#handlers.set(tag, { receive, lost });
    await this.#start(c.pool_subscribe_async, [prefix, 1], { tag });
  }

  /** `handle` returns the reply, or a promise of it. */
  serve(topic, handle) {
    const tag = ++this.#lastTag;
    invoke(c.pool_serve, this.#pool, topic, MAX_REQUESTS, this.#queue, tag);
    this.#handlers.set(tag, { handle });
  }

  async publish(subject, data) {
    await this.#start(c.pool_publish_async, [subject, data, data.byteLength, TIMEOUT_MS]);
  }

  /** Returns the reply of any server of a topic. */
  async call(topic, data) {
    return this.#start(c.pool_call_async, [topic, null, 0, data, data.byteLength, TIMEOUT_MS]);
  }

  /** Returns a value from this node's copy of the shared map, or undefined. */
  get(key) {
    const size = [256];
    for (;;) {
      const value = Buffer.alloc(size[0]);
      try {
        invoke(c.pool_get, this.#pool, key, value, value.length, size);
        return value.subarray(0, size[0]);
      } catch (error) {
        if (error.status === NOT_FOUND) return undefined;
        if (error.status !== BUFFER_TOO_SMALL) throw error;
      }
    }
  }

  /** Answers the accepted requests, delivers the publications, leaves the pool, and frees the node. */
  async close() {
    try {
      await this.#start(c.pool_leave_async, [TIMEOUT_MS]);
    } finally {
      c.queue_close(this.#queue);
      await this.#polling;
      const node = this.#node;
      c.queue_free(this.#queue);
      c.pool_free(this.#pool);
      // A later call then throws, instead of using freed memory.
      this.#node = this.#pool = this.#queue = null;
      await promisify(c.free.async)(node);
    }
  }

  /** Starts an asynchronous call. Exactly one RESULT with its tag follows. */
  #start(func, args, { tag = ++this.#lastTag, read = dataOf } = {}) {
    invoke(func, this.#pool, ...args, this.#queue, tag);
    return new Promise((resolve, reject) => this.#results.set(tag, { resolve, reject, read }));
  }

  #finish(tag, event) {
    const { resolve, reject, read } = this.#results.get(tag);
    this.#results.delete(tag);
    try {
      invoke(c.event_result, event);
      resolve(read(event));
    } catch (error) {
      reject(error);
    }
  }

  /** Runs until the queue is closed and empty. */
  async #poll() {
    const event = [null];
    for (;;) {
      const status = await pollOnThread(this.#queue, POLL_MS, event);
      if (status === TIMEOUT) continue;
      if (status !== OK) return;
      let count = 0;
      do {
        this.#dispatch(event[0]).catch(console.error);
      } while (++count < BATCH && c.queue_poll(this.#queue, 0, event) === OK);
    }
  }

  async #dispatch(event) {
    const [type, tag] = [c.event_type(event), c.event_tag(event)];
    const handler = this.#handlers.get(tag);
    try {
      if (type === RESULT) this.#finish(tag, event);
      if (type === PUBLICATION) handler.receive(c.event_subject(event), dataOf(event));
      if (type === PUBLICATIONS_LOST) handler.lost();
      if (type === REQUEST) {
        const reply = Buffer.from(await handler.handle(dataOf(event)));
        c.event_reply_bytes(event, reply, reply.length);
      }
    } finally {
      c.event_free(event); // fails a request that has no reply
    }
  }
}

module.exports = { Node };
