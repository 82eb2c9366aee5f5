import sys

import gossip

with gossip.connect("hello") as pool:  # joins the other copies
    pool.serve("shout", lambda request: request.data.upper())
    for line in sys.stdin:
        member, reply = pool.call("shout", line.strip().encode())  # any copy may answer
        print(f"{len(pool)} running: {reply.decode()} from {member.name}", flush=True)
