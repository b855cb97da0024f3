"""Data that one service reads from another."""
