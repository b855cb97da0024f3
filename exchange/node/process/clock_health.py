"""Read the clock's error bound from chrony or linuxptp.

Both daemons report an offset of zero when they have no source, and chrony stays "Normal" for a
while after losing one. So a reading counts only if it has a source and is recent.
"""

from __future__ import annotations

import asyncio
import math
import re
import subprocess
import tempfile
import time
from collections.abc import Callable
from decimal import Decimal

from exchange.config.node_config import ClockConfig

QUERY_S = 3.0
AUDIT_PERIOD_S = 60.0
CHRONY_LOCAL_REFERENCE = "7F7F0101"
THRESHOLDS_US = {"chrony": (1_000, 100_000), "ptp": (10, 100)}


def chrony_error_ns(text: str, now_s: float, max_age_s: int) -> int:
    """The bound from `chronyc -c tracking`. Raises ValueError if there is none."""
    reference, _, _, updated, offset, *_, delay, dispersion, _, leap = text.strip().split(",")
    if leap == "Not synchronised" or reference == CHRONY_LOCAL_REFERENCE:
        raise ValueError("chrony has no time source")
    if now_s - float(updated) > max_age_s:
        raise ValueError(f"chrony's last measurement is older than clock.max_age_s = {max_age_s}")
    return math.ceil((abs(Decimal(offset)) + Decimal(delay) / 2 + Decimal(dispersion)) * 10**9)


def ptp_error_ns(text: str) -> int:
    """The offset from `pmc 'GET TIME_STATUS_NP'`. Raises ValueError if there is none."""
    fields = dict(re.findall(r"^\s+(\w+) +(\S+)$", text, re.MULTILINE))
    if "master_offset" not in fields:
        raise ValueError("ptp4l does not answer; check clock.address and clock.ptp_domain")
    if fields.get("gmPresent") != "true" or fields.get("ingress_time") == "0":
        raise ValueError("ptp4l has no grandmaster")
    return abs(int(fields["master_offset"]))


def read_error_ns(config: ClockConfig) -> int:
    """Ask the daemon; blocks. Raises ValueError with the reason if the clock is unsynchronised."""
    if config.source == "chrony":
        text = _run(
            "chronyc", "-c", *(("-h", config.address) if config.address else ()), "tracking"
        )
        return chrony_error_ns(text, time.time(), config.max_age_s)
    with tempfile.TemporaryDirectory() as folder:  # pmc's default reply socket needs root
        sockets = ("-s", config.address or "/var/run/ptp4l", "-i", f"{folder}/pmc")
        domain = ("-b", "0", "-d", str(config.ptp_domain))
        return ptp_error_ns(_run("pmc", "-u", *domain, *sockets, "GET TIME_STATUS_NP"))


def _run(*command: str) -> str:
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=QUERY_S, check=False)  # noqa: S603
    except OSError as error:
        raise ValueError(f"cannot run {command[0]}: {error.strerror}") from error
    except subprocess.TimeoutExpired as error:
        raise ValueError(f"{command[0]} did not answer in {QUERY_S:g} s") from error
    if done.returncode:
        raise ValueError(f"{command[0]} failed: {(done.stderr or done.stdout).strip()}")
    return done.stdout


class ClockHealth:
    """The system clock's error bound, as last read from chrony or linuxptp.

    `error_ns` is None while the clock is unsynchronised.
    """

    def __init__(self, config: ClockConfig) -> None:
        self._config = config
        self.error_ns: int | None = None

    async def watch(self, alarm: Callable[[str, str], None], audit: Callable[[str], None]) -> None:
        """Poll the source. The audit trail gets each change of state and a reading a minute."""
        config = self._config
        if config.source == "none":
            audit("unsynchronised: clock.source is not set")
            return
        warning_us = config.warning_us or THRESHOLDS_US[config.source][0]
        critical_us = config.critical_us or THRESHOLDS_US[config.source][1]
        audited, audited_at = None, 0.0
        while True:
            warning = critical = ""
            try:
                self.error_ns = await asyncio.to_thread(read_error_ns, config)
            except (ValueError, ArithmeticError) as error:
                self.error_ns, critical = None, f"the clock is unsynchronised: {error}"
            else:
                if self.error_ns > critical_us * 1000:
                    critical = f"the clock error exceeds clock.critical_us = {critical_us}"
                elif self.error_ns > warning_us * 1000:
                    warning = f"the clock error exceeds clock.warning_us = {warning_us}"
            alarm("clock-warning", warning)
            alarm("clock-critical", critical)
            if audited != (warning, critical) or time.monotonic() > audited_at + AUDIT_PERIOD_S:
                audited, audited_at = (warning, critical), time.monotonic()
                bound = f"{config.source}: error bound {self.error_ns} ns"
                audit(critical if self.error_ns is None else bound)
            await asyncio.sleep(config.period_s)
