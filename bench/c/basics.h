/* Errors and clocks, for the programs of this library and of its peers. It is valid C and C++. */
#pragma once
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

[[noreturn]] static inline void die(const char *what)
{
    perror(what);
    exit(1);
}

static inline double seconds_on(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}
