"""The lit order book and continuous matching.

`order_book.py` has the price levels and their queues, and `matching.py` the loop that trades an
incoming order against them. `trade.py` applies each execution.
"""
