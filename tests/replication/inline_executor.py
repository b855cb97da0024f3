"""A stand-in for `ThreadPoolExecutor` whose jobs run on the test's thread, when it says so."""

from __future__ import annotations

from concurrent.futures import Future


class InlineExecutor:
    """Call it in place of the class: every pool is this one."""

    def __init__(self):
        self.jobs = []
        self.shutdowns = []
        self.sizes = []

    def __call__(self, size, _name):
        self.sizes.append(size)
        return self

    def submit(self, work, *arguments):
        self.jobs.append((future := Future(), work, arguments))
        return future

    def run(self):
        """Run the queued jobs in order."""
        while self.jobs:
            future, work, arguments = self.jobs.pop(0)
            try:
                future.set_result(work(*arguments))
            except OSError as error:
                future.set_exception(error)

    def shutdown(self, *, cancel_futures):
        self.shutdowns.append(cancel_futures)
