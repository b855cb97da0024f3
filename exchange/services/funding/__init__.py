"""The funding service: deposits, withdrawals, custody reconciliation and the proof of liabilities.

Where to start:

- A deposit: `custodian_callbacks.py` credits one that a custodian reports. One for the manual
  custodian is announced in `customer_requests.py` and credited in `staff_decisions.py`.
- A withdrawal: `customer_requests.py` checks and debits it, `staff_decisions.py` approves it, and
  `payouts.py` hands it to its custodian.

Both are a `Payment` of `payment.py`, which shows their states. Each change of state goes through
`payment_books.py`, which stores it, writes it to the log and books the cash. `service.py` starts
the parts. The funding payments of perpetual futures are not handled here.
"""
