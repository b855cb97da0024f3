"""Custody reconciliation: compares the general ledger with what each custodian holds.

Start with `reconciler.py`. `statement_file.py` reads the statement files that staff import.
"""
