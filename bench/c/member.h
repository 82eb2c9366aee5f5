/* The interface between a load of publications (publish.h, rooms.h) and a system that carries it (with_*.h). */
#pragma once
#include "basics.h"
#include "encryption.h"

#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

constexpr int TIMEOUT_MS = 30000;
constexpr int MEMBERS_MAX = 64;
constexpr int WANTED_MAX = 32;

struct system {
    /* Connects or listens, and sets `cipher`. Returns the address that other members need, if there is one. */
    const char *(*open)();
    /* Subscribes to `wanted`, and returns when the publishers may begin. */
    void (*prepare)();
    /* Publishes `size` bytes to `subject`. */
    void (*publish)(const char *data);
    /* Writes what the program has buffered. May be null. */
    void (*flush)();
};

static long number, members;
static size_t size;
/* The seconds between this member's publications, or 0 if it doesn't pause. */
static double gap;
static const char *address, *subject, *wanted[WANTED_MAX];
static int wanted_count;
static bool publishes;

/* Each system calls this with every publication that it hands to the program, from one thread. */
static void deliver(const void *data, size_t len);

[[noreturn]] static void fail(const char *why)
{
    fprintf(stderr, "member %ld: %s\n", number, why);
    _exit(1);
}

static inline void start_thread(void *(*run)(void *), void *argument)
{
    pthread_t thread;

    if (pthread_create(&thread, nullptr, run, argument) != 0)
        fail("no thread could be started");
}

static struct timespec timespec_of(double seconds)
{
    return (struct timespec){(time_t)seconds, (long)((seconds - (double)(time_t)seconds) * 1e9)};
}

static void sleep_until(double when)
{
    const struct timespec until = timespec_of(when);

    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr);
}
