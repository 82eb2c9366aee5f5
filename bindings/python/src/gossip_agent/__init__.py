"""The `gossip` command: an agent that runs a node, its dashboard, and the commands that control it.

This package is a program, not a library: none of its Python names is public. Each part imports only those below it.

    cli         the command line, and the commands that talk to a running agent
    daemon      the running agent: signals, key files, systemd, the commands that it accepts
    dashboard   the HTTP server and the web page
    state       the members and events that the agent shows
    config      settings, key and token files, the location of the control socket
    output      lines and tables for terminals and logs, and files
    binding     the few private names of `gossip` that the agent needs
    status      exit statuses
"""
