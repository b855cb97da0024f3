"""Authentication, authorisation and per-caller limits, for nodes and services.

`auth.py` and `key_auth.py` turn a call's credentials into a `Principal`, and `permissions.py` says
what each role may do. `tls` loads and reloads certificates, `call_limits` protects a server from
too many calls, and `accounts` reads the records that restrict a customer's account.
"""
