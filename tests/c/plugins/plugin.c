/* A plugin that calls back into its host while the loader's lock is held. */
void while_loading();
void while_unloading();

__attribute__((constructor)) static void load()
{
    while_loading();
}

__attribute__((destructor)) static void unload()
{
    while_unloading();
}
