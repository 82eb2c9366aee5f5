// ctest: defect(data race)
#include <pthread.h>

static int shared;

static void *count(void *unused)
{
    shared++;
    return unused;
}

int main()
{
    pthread_t a, b;
    pthread_create(&a, nullptr, count, nullptr);
    pthread_create(&b, nullptr, count, nullptr);
    pthread_join(a, nullptr);
    pthread_join(b, nullptr);
}
