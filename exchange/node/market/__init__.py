"""The running market of one node: commands to their outcome, events to the feeds.

host.py   opens it over a log, closes it, opens it again
core.py   committer and feeds on the event loop; what the gateway asks of the market
"""
