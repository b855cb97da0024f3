"""Make a damaged data directory usable again, with everything in it that is still readable.

The caller holds the directory's lock. Each step can be repeated after a crash.
"""
