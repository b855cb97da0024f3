"""`exchange up`: start, run and stop a venue on this machine.

A single node, a cluster and shards go through the same steps:

1. Prepare: create and lock the data directory.
2. Start the nodes. A single node runs in this process; `supervisor_loop.py` runs the nodes of a
   cluster, or the shards, as child processes.
3. Wait until the nodes answer, and describe them in a `ReadyNodes`.
4. Set up the market, start the services and announce the venue: `sequence.open_venue`.
5. Run the demo's or the paper venue's traders until a signal arrives: `sequence.run_traders`.
6. Stop the traders, then the services, then the nodes.

The modules for a single node, a cluster and shards hold what differs in the first three steps, and
decide whether a failed step stops the venue.
"""
