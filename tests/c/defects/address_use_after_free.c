// ctest: defect(heap-use-after-free)
// ctest: flags(-w)
#include <stdlib.h>

int main()
{
    volatile char *freed = malloc(1);
    free((void *)freed);
    return freed[0] & 0;
}
