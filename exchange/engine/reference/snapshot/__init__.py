"""The engine state as canonical bytes."""
