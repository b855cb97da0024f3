"""The model: values of the market, and their bytes. No state, no I/O, no clock.

    units, enums, notation, versions, venue -> store -> layout -> orders -> money -> market
        -> command, event -> wire -> batches

Imports only `exchange.errors` and itself. Everything above speaks in these words.
"""
