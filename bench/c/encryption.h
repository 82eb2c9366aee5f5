/* What the programs that can encrypt share. It is valid C and C++.
 *
 * A member encrypts if BENCH_SECRETS names a folder, which harness/encryption.py fills. It reports the cipher that it
 * really uses, so that the harness can name it, and can refuse a row whose name would be wrong.
 */
#pragma once

#include <stdio.h>
#include <stdlib.h>

/* It is empty without encryption. */
static char cipher[64];

/* The path of a file in BENCH_SECRETS, or null if the program isn't to encrypt. The next call overwrites it. */
static inline const char *secret(const char *name)
{
    static char path[4096];
    const char *folder = getenv("BENCH_SECRETS");

    if (folder == nullptr || *folder == 0)
        return nullptr;
    snprintf(path, sizeof path, "%s/%s", folder, name);
    return path;
}

/* The first line of a member. */
static inline void print_greeting(const char *address)
{
    printf("{\"addr\": \"%s\", \"cipher\": \"%s\"}\n", address, cipher);
}
