// The calls of the C library that main.js needs. Requests, publications and results all arrive in one event queue.
// The event loop watches that queue through a pipe, so no call waits in Node's thread pool.
"use strict";
const { once } = require("node:events");
const { Socket } = require("node:net");
const koffi = require("koffi");

// gossip.constants.json, beside gossip.h, lists all constants.
const [OK, AGAIN, BUFFER_TOO_SMALL, NOT_FOUND] = [0, -6, -8, -10];
const [RESULT, REQUEST, PUBLICATION, PUBLICATIONS_LOST] = [20, 26, 28, 29];
const [INCOMPLETE, PUT_SHARED] = [3, 0];
const [O_NONBLOCK, O_CLOEXEC] = [0o4000, 0o2000000]; // from Linux's fcntl.h

const APPLICATION = "example"; // choose your own name; processes with the same name form a pool
const TIMEOUT_MS = 10_000;
const BATCH = 64; // events between two turns of the event loop
const MAX_REQUESTS = 64; // unanswered requests of one topic; further callers try another server

const library = koffi.load("libgossip.so");
const ERR = "_Out_ void **err";
const QUEUED = `void *queue, uint64_t tag, ${ERR}`;
const c = {};
for (const declaration of [
  `int gossip_connect(str name, const char **settings, void *queue, int timeout, _Out_ void **pool, ${ERR})`,
  `int gossip_pool_wait_ready_async(void *pool, int timeout, ${QUEUED})`,
  `int gossip_pool_subscribe_async(void *pool, str subject, int is_prefix, ${QUEUED})`,
  `int gossip_pool_publish_async(void *pool, str subject, void *data, size_t len, int timeout, ${QUEUED})`,
  `int gossip_pool_serve(void *pool, str topic, size_t limit, ${QUEUED})`,
  `int gossip_pool_call_async(void *pool, str topic, void *key, size_t key_len, void *data, size_t len, int timeout, ${QUEUED})`,
  `int gossip_pool_get(void *pool, str key, void *buf, size_t cap, _Out_ size_t *len, ${ERR})`,
  `int gossip_pool_put(void *pool, str key, void *value, size_t len, int kind, int64_t ttl, ${ERR})`,
  `int gossip_pool_leave_async(void *pool, int timeout, ${QUEUED})`,
  "void gossip_pool_free(void *pool)",
  "int gossip_queue_new(size_t max_events, size_t max_bytes, _Out_ void **queue)",
  "int gossip_queue_set_wake_fd(void *queue, int fd, void **err)",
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
const host = koffi.load(null);
const pipe2 = host.func("int pipe2(_Inout_ int *fds, int flags)");
const close = host.func("int close(int fd)");
const addCleanup = host.func("int napi_add_env_cleanup_hook(void *env, void *free, void *handle)");
const removeCleanup = host.func("int napi_remove_env_cleanup_hook(void *env, void *free, void *handle)");

/** Calls a function whose last parameter is `err`. */
function invoke(func, ...args) {
  const err = [null];
  const status = func(...args, err);
  if (status === OK) return;
  const message = c.error_message(err[0]);
  c.error_free(err[0]);
  throw Object.assign(new Error(message), { status });
}

/** Returns a copy, which outlives the event. */
function dataOf(event) {
  const size = [0];
  const data = c.event_data(event, size);
  return Buffer.from(size[0] ? koffi.decode(data, "uint8_t", size[0]) : []);
}

/** A member of one pool. Data is a Buffer. Subjects, topics and keys are C strings, so they must not contain a zero byte. */
class Node {
  #pool;
  #queue;
  #polling;
  #lastTag = 0;
  #results = new Map();
  #handlers = new Map();

  /** Makes this process a worker. The settings override variables such as GOSSIP_SEEDS. */
  static async open(settings = {}) {
    const [pool, queue] = [[null], [null]];
    invoke(c.connect, APPLICATION, [...Object.entries(settings).flat().map(String), null], null, 0, pool);
    c.queue_new(10_000, 64 << 20, queue); // fails only for a limit of 0
    return new Node(pool[0], queue[0]);
  }

  constructor(pool, queue) {
    [this.#pool, this.#queue] = [pool, queue];
    this.#setCleanup(addCleanup);
    const pipe = [-1, -1];
    if (pipe2(pipe, O_NONBLOCK | O_CLOEXEC) !== 0 || c.queue_set_wake_fd(queue, pipe[1], null) !== OK) {
      pipe.forEach((fd) => close(fd));
      this.#free();
      throw new Error("too many open files");
    }
    close(pipe[1]); // the queue keeps a duplicate
    this.#polling = this.#poll(new Socket({ fd: pipe[0], writable: false }));
  }

  /** Waits until the node has joined and loaded the map, or has found no other member. */
  async waitReady() {
    const readiness = await this.#start(c.pool_wait_ready_async, [3 * TIMEOUT_MS], { read: c.event_readiness });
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
    for (const size = [256]; ; ) {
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

  /** Writes an entry of the shared map. With a map_file, it waits until the journal has the entry. */
  put(key, value) {
    // An empty Buffer may have a null pointer, which would delete the entry.
    invoke(c.pool_put, this.#pool, key, value.byteLength ? value : Buffer.alloc(1), value.byteLength, PUT_SHARED, 0);
  }

  delete(key) {
    invoke(c.pool_put, this.#pool, key, null, 0, PUT_SHARED, 0);
  }

  /** Answers the accepted requests, delivers the publications, leaves the pool, and frees the node. */
  async close() {
    try {
      await this.#start(c.pool_leave_async, [TIMEOUT_MS]);
    } finally {
      c.queue_close(this.#queue);
      await this.#polling;
      this.#free();
    }
  }

  /** A worker thread can end without running any JavaScript, so Node.js itself must free the handles then. */
  #setCleanup(addOrRemove) {
    addOrRemove(koffi.node.env, library.symbol("gossip_pool_free"), this.#pool);
    addOrRemove(koffi.node.env, library.symbol("gossip_queue_free"), this.#queue);
  }

  #free() {
    this.#setCleanup(removeCleanup);
    c.queue_free(this.#queue);
    c.pool_free(this.#pool);
    this.#pool = this.#queue = null; // a later call then throws, instead of using freed memory
  }

  /** Starts an asynchronous call. Exactly one RESULT with its tag follows. */
  async #start(func, args, { tag = ++this.#lastTag, read = dataOf } = {}) {
    invoke(func, this.#pool, ...args, this.#queue, tag);
    const event = await new Promise((resolve) => this.#results.set(tag, resolve));
    this.#results.delete(tag);
    try {
      invoke(c.event_result, event);
      return read(event);
    } finally {
      c.event_free(event);
    }
  }

  /** Runs until the queue is closed and empty. */
  async #poll(wake) {
    for (let count = 1, event = [null]; ; count++) {
      const status = c.queue_poll(this.#queue, 0, event);
      if (status === AGAIN) await once(wake, "data");
      else if (status === OK) this.#dispatch(event[0]).catch(console.error);
      else return wake.destroy();
      if (count % BATCH === 0) await new Promise(setImmediate);
    }
  }

  async #dispatch(event) {
    const [type, tag] = [c.event_type(event), c.event_tag(event)];
    if (type === RESULT) return this.#results.get(tag)(event);
    const handler = this.#handlers.get(tag);
    try {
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
