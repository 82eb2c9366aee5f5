/* The encryption of this library's pools; see encryption.h. */
#include "../../tests/rig/ok.h"
#include "encryption.h"

struct setting {
    const char *name, *value;
};

/* A pool that has neither of these settings generates a key, and encrypts with it. */
static inline struct setting encryption_setting()
{
    const char *key_file = secret("pool.key");

    return key_file ? (struct setting){"key_file", key_file} : (struct setting){"allow_unencrypted", "true"};
}

/* The length of the key chooses the cipher. */
static inline void note_cipher_of(const gossip_pool_t *pool)
{
    uint8_t key[GOSSIP_KEY_MAX];
    size_t len, count;

    OK(gossip_pool_keyring_list(pool, key, &len, 1, &count));
    if (count > 0)
        snprintf(cipher, sizeof cipher, "AES-%zu-GCM", 8 * len);
}
