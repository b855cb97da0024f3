"""The node's side of the public API: gRPC servicers, OUCH and gateway links.

    bytes -> admission -> rpc.dispatch -> policies -> servicers -> Core.submit -> log

`server` assembles it; `session`, `gateway_link` and `ouch` are the bulk order entry paths. What
services also use is in `exchange.rpc`. Everything runs on the event loop thread.
"""
