"""What `exchange service run` tells systemd about its start and its services."""

from __future__ import annotations

from collections.abc import Mapping

from exchange.config.start_faults import require_listeners
from exchange.files.service_manager import is_managed, report_status
from exchange.services.runtime.hosting.config_check import listen_addresses
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import ProcessPlan


class Readiness:
    """The unit's readiness and status line. Create it before any child process.

    Raises OperatorFault for a listener that cannot be bound, which a standby would otherwise
    find out only when it takes over.
    """

    def __init__(self, plan: ProcessPlan) -> None:
        self._status = ""
        if is_managed():
            require_listeners(listen_addresses(plan, running_only=True))
            endpoints = plan.settings.endpoints
            nodes = endpoints if isinstance(endpoints, str) else ",".join(endpoints)
            report_status(f"waiting for the cluster at {nodes}")

    def report(self, states: Mapping[str, str]) -> None:
        """Report `states_of` all services if they have changed. The first call is READY=1."""
        others = [f"{name} {state}" for name, state in sorted(states.items()) if state != "running"]
        others.sort(key=lambda text: not text.endswith(" is on standby"))  # alarms can be long
        status = "; ".join([f"{len(states) - len(others)} of {len(states)} services run", *others])
        if status != self._status:
            report_status(status, is_ready=not self._status)
            self._status = status


def states_of(host: ServiceHost) -> dict[str, str]:
    """For each service `running`, or what it waits for."""
    states = {}
    for name, runner in host.runners.items():
        state = runner.context.state
        if state == "failed" or (state == "starting" and runner.error):
            state = f"retries after: {runner.error}"
        elif state != "running":
            state = "is on standby" if state == "standby" else f"is {state}"
        states[name] = state
    return states
