"""Feeds: projections of the events. They may lag, but they never block the engine.

    EventBatch -> Directory        names, ids and phases
               -> OrderBooks       displayed levels, conflated for slow readers
               -> TradeFeed        trades per instrument, live and past
               -> ExecutionFeed    order events per member, never conflated
               -> EventIndex       recent batches in memory, and older ones on disk

Every projection is a function of the events alone (R11.3), and lives on the event loop thread. At
start it is loaded from the engine's views, and from then on it is fed batch by batch.
Imports go from `projections` to `market` and `members`, then `index`, `readers` and `refdata`.
"""
