"""The C++ extensions other than the engine, and their loaders.

`loop` is the node's native path, `auxiliary` has codecs, scans and folds, and `include` has the
headers that these share with the engine.
"""
