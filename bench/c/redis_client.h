/* A blocking connection to Redis on loopback, with TLS if encryption.h says so.
 *
 * Debian 12's hiredis has no TLS. So hiredis formats and parses, and this file passes the bytes through OpenSSL, as
 * hiredis_ssl does in later versions.
 */
#include "encryption.h"

#include <hiredis.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sds.h>
#include <unistd.h>

struct redis {
    redisContext *context;
    /* Null without TLS. */
    SSL *tls;
};

[[noreturn]] static void redis_failed(const char *why)
{
    fprintf(stderr, "Redis: %s\n", why);
    ERR_print_errors_fp(stderr);
    _exit(1);
}

static void check(struct redis redis, int status)
{
    if (status != REDIS_OK)
        redis_failed(redis.context->errstr);
}

static SSL *start_tls(int fd, const char *certificate)
{
    SSL_CTX *settings = SSL_CTX_new(TLS_client_method());

    if (settings == nullptr || !SSL_CTX_load_verify_locations(settings, certificate, nullptr))
        redis_failed("the certificate can't be loaded");
    SSL_CTX_set_verify(settings, SSL_VERIFY_PEER, nullptr);
    /* Otherwise each record takes two system calls. */
    SSL_CTX_set_read_ahead(settings, 1);
    SSL *tls = SSL_new(settings);
    SSL_CTX_free(settings);
    if (tls == nullptr || !SSL_set_fd(tls, fd) || SSL_connect(tls) != 1)
        redis_failed("the handshake has failed");
    snprintf(cipher, sizeof cipher, "%s", SSL_get_cipher_name(tls));
    return tls;
}

static struct redis connect_to_redis(int port)
{
    redisContext *context = redisConnect("127.0.0.1", port);
    const char *certificate = secret("server.crt");

    if (context == nullptr || context->err)
        redis_failed(context ? context->errstr : "out of memory");
    /* By default hiredis frees its buffer whenever more than 16 KiB of it are unused. */
    context->reader->maxbuf = 0;
    return (struct redis){context, certificate ? start_tls(context->fd, certificate) : nullptr};
}

/* Writes the commands that were appended. */
static void send_commands(struct redis redis)
{
    const sds commands = redis.context->obuf;

    if (redis.tls == nullptr) {
        for (int is_done = 0; !is_done;)
            check(redis, redisBufferWrite(redis.context, &is_done));
    } else if (sdslen(commands) > 0) {
        if (SSL_write(redis.tls, commands, (int)sdslen(commands)) <= 0)
            redis_failed("a write has failed");
        sdsclear(commands);
    }
}

static void read_more(struct redis redis)
{
    char buffer[16 << 10];

    if (redis.tls == nullptr) {
        check(redis, redisBufferRead(redis.context));
        return;
    }
    const int len = SSL_read(redis.tls, buffer, sizeof buffer);
    if (len <= 0 || redisReaderFeed(redis.context->reader, buffer, (size_t)len) != REDIS_OK)
        redis_failed("a read has failed");
}

/* Sends the appended commands, and waits for a reply. An error or a missing value ends the program. */
static redisReply *next_reply(struct redis redis)
{
    void *received;

    send_commands(redis);
    for (;; read_more(redis)) {
        check(redis, redisGetReplyFromReader(redis.context, &received));
        if (received != nullptr)
            break;
    }
    redisReply *reply = received;
    if (reply->type == REDIS_REPLY_ERROR || reply->type == REDIS_REPLY_NIL)
        redis_failed(reply->str ? reply->str : "a value is missing");
    return reply;
}
