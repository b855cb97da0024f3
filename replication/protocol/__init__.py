"""The log replication protocol, as a state machine without I/O.

Inputs are method calls on `replica.py`, and outputs are the effects in `effects.py`. The code uses
no clock, thread, socket or disk, so `chaos/sim` runs it unchanged.
"""
