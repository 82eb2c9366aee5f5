"""`python -m gossip`: the same as the command `gossip`."""

from gossip_command import main

if __name__ == "__main__":
    main()
