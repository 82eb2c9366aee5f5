/* A connection to NATS, with TLS if encryption.h says so. */
#include "encryption.h"

#include <nats/nats.h>
#include <openssl/ssl.h>
#include <unistd.h>

static void check(natsStatus status)
{
    if (status != NATS_OK) {
        fprintf(stderr, "NATS: %s\n", nats_GetLastError(nullptr) ? nats_GetLastError(nullptr) : natsStatus_GetText(status));
        _exit(1);
    }
}

/* The client doesn't tell its cipher, but OpenSSL announces each connection that the process creates. */
static SSL *newest_tls;

static void remember_tls(void *tls, void *, CRYPTO_EX_DATA *, int, long, void *)
{
    newest_tls = tls;
}

static natsOptions *options_for(const char *address, int timeout_ms)
{
    const char *certificate = secret("server.crt");
    natsOptions *options;

    check(natsOptions_Create(&options));
    check(natsOptions_SetURL(options, address));
    check(natsOptions_SetTimeout(options, timeout_ms));
    if (certificate) {
        check(natsOptions_SetSecure(options, true));
        check(natsOptions_LoadCATrustedCertificates(options, certificate));
        check(natsOptions_SetExpectedHostname(options, "localhost"));
        SSL_get_ex_new_index(0, nullptr, remember_tls, nullptr, nullptr);
    }
    return options;
}

/* Frees the options. */
static natsConnection *connect_with(natsOptions *options)
{
    natsConnection *connection;

    check(natsConnection_Connect(&connection, options));
    natsOptions_Destroy(options);
    if (newest_tls)
        snprintf(cipher, sizeof cipher, "%s", SSL_get_cipher_name(newest_tls));
    return connection;
}
