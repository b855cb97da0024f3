"""Servicers for risk, margin, transfers and the ledger."""
