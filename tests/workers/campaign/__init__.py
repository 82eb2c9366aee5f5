"""A random campaign against the README's deployment, with real processes, sockets and files.

`plans` makes a deployment and its steps from a seed. A `play` runs them: the `steps` act on `servers`, which keep
processes of worker.c running on the hosts of a `network`. The workers append all that they see to one `timeline`.
`checks` and `waits` judge it, and `summary` adds up the runs. The runs of `shapes` check the alerts instead.
"""
