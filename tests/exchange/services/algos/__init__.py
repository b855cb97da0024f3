"""Tests of the algos service."""
