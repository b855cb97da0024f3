"""All native code but the engine: the C++ sources of one optional extension, and its loader."""
