"""An execution subscriber that resumes through faults and records what it received."""

from __future__ import annotations

import asyncio

from chaos.checks.facts import ReportFacts, fact_of_report
from chaos.rig.access import OPEN, ClientAccess


class ExecutionFollower:
    """A chaos client that subscribes to one member's executions, and resumes through faults.

    Start `run` as a task, and end it by cancelling the task.

    Args:
        endpoint: HOST:PORT.
        member: whose executions.
        timeout_s: longest time without an exchange.
        access: how clients get in.
        start_seq: from where on.
    """

    def __init__(
        self,
        endpoint: str,
        member: str,
        timeout_s: float,
        *,
        access: ClientAccess = OPEN,
        start_seq: int = 1,
    ) -> None:
        self.member = member
        self.start_seq = start_seq
        self.facts: list[ReportFacts] = []
        self._endpoint = endpoint
        self._access = access
        self._timeout_s = timeout_s
        self._told = asyncio.Condition()

    async def run(self) -> None:
        """Take what is told, until cancelled. Raises ClientError if the exchange stays away."""
        client = self._access.member(self._endpoint, self.member, self._timeout_s)
        async with client, client.executions(self.start_seq) as reports:
            async for report in reports:
                async with self._told:
                    self.facts.append(fact_of_report(report))
                    self._told.notify_all()

    async def reached(self, count: int, wait_s: float) -> bool:
        """Wait until so many facts were told; False if that takes longer than `wait_s`."""
        try:
            async with asyncio.timeout(wait_s), self._told:
                await self._told.wait_for(lambda: len(self.facts) >= count)
        except TimeoutError:
            return False
        return True
