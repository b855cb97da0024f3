"""The fences that are up, and the accounts behind each."""

from __future__ import annotations


class FenceBook:
    """The instruments and accounts that are frozen until clearing applies a due event (R20).

    A fence is named by its instrument. An account stays behind it after its position has gone.

    Attributes:
        accounts: those behind each fence.
        of_account: the reverse index.
        in_the_money: the options that were so at their expiry, until they are retired.
    """

    def __init__(self) -> None:
        self.accounts: dict[int, set[int]] = {}
        self.of_account: dict[int, set[int]] = {}
        self.in_the_money: set[int] = set()

    def put_up(self, instrument_id: int) -> None:
        """Put up a fence, unless it is up."""
        self.accounts.setdefault(instrument_id, set())

    def enclose(self, instrument_id: int, account_id: int) -> None:
        """Put an account behind a fence, if that is up."""
        if instrument_id in self.accounts:
            self.accounts[instrument_id].add(account_id)
            self.of_account.setdefault(account_id, set()).add(instrument_id)

    def lift(self, instrument_id: int) -> None:
        """Remove a fence that is up."""
        for account_id in self.accounts.pop(instrument_id):
            self.of_account[account_id].remove(instrument_id)
            if not self.of_account[account_id]:
                del self.of_account[account_id]
