"""Compares the general ledger with what each custodian holds."""
