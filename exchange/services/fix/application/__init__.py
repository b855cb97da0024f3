"""The FIX application layer: order entry, drop copy, trade capture, market data and margin.

`dispatcher` routes each request to a handler. An order goes through `orders` and `translation` to
the exchange, and its reports come back through `execution_reports`.
"""
