/* Loads and closes a plugin in a thread, whose thread-local values are destroyed afterwards: host PLUGIN */
#include <dlfcn.h>
#include <pthread.h>
#include <stddef.h>

static void *load_and_close(void *path)
{
    void *plugin = dlopen(path, RTLD_NOW);

    return plugin != NULL && dlclose(plugin) == 0 ? path : NULL;
}

int main(int argc, char **argv)
{
    pthread_t thread;
    void *result = NULL;

    if (argc != 2 || pthread_create(&thread, NULL, load_and_close, argv[1]) != 0 || pthread_join(thread, &result) != 0)
        return 1;
    return result == NULL;
}
