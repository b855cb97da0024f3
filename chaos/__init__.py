"""Fault injection: process, network, disk and clock faults against running nodes.

Starts and loads nodes, injects faults, and checks the clients' history against the journal. Traffic
never leaves the machine.
"""
