// ctest: defect(data race)
#include <pthread.h>

static int shared;

static void *count(void *unused)
{
    shared++;
    return unused;
}

int main(void)
{
    pthread_t a, b;
    pthread_create(&a, NULL, count, NULL);
    pthread_create(&b, NULL, count, NULL);
    pthread_join(a, NULL);
    pthread_join(b, NULL);
}
