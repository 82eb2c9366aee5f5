/* A plugin that calls back into its host while the loader's lock is held. */
void while_loading(void);
void while_unloading(void);

__attribute__((constructor)) static void load(void)
{
    while_loading();
}

__attribute__((destructor)) static void unload(void)
{
    while_unloading();
}
