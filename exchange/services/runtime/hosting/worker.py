"""The main function of a forked process that runs the services of one role."""

from __future__ import annotations

import os
import signal
import socket
from typing import NoReturn

import msgspec

from exchange.client import ClientError
from exchange.config.start_faults import is_configuration_error
from exchange.errors import OperatorFault
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.hosting.priority import ConsumerPriority
from exchange.services.runtime.hosting.process import WATCH_S, StartupReport, run_host, start
from exchange.services.runtime.hosting.readiness import states_of
from exchange.services.runtime.hosting.roles import ProcessRole
from exchange.services.runtime.settings import ProcessPlan
from storage.platform import die_with_parent, lower_priority, name_process

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


class WorkerStatus(msgspec.Struct, frozen=True):
    """A status line from a forked service process to its supervisor.

    Attributes:
        endpoints: those that changed; "" for one that is gone.
        started: once, when no service is starting any more.
        fault: why the process exits.
        is_lasting: that fault is in the configuration.
        states: of its services, as `readiness.states_of` gives them.
    """

    endpoints: dict[str, str] = {}
    started: StartupReport | None = None
    fault: str = ""
    is_lasting: bool = False
    states: dict[str, str] = {}


def run_worker(
    plan: ProcessPlan, role: ProcessRole, channel: socket.socket, parent: int
) -> NoReturn:
    """Serve until SIGINT, SIGTERM or the parent's end, then exit. Call it right after the fork."""

    def send(report: WorkerStatus) -> None:
        channel.sendall(msgspec.json.encode(report) + b"\n")

    async def work(host: ServiceHost) -> None:
        started = await start(host)
        reported, states = host.endpoints, states_of(host)
        send(WorkerStatus(reported, started, states=states))
        priority = ConsumerPriority()
        while True:
            await host.watch(WATCH_S)
            if role.nice:
                await priority.review(runner.context for runner in host.runners.values())
            if (now := host.endpoints) != reported:
                both = dict.fromkeys(reported, "") | now
                send(WorkerStatus({key: to for key, to in both.items() if to != reported.get(key)}))
                reported = now
            if states != (states := states_of(host)):
                send(WorkerStatus(states=states))

    code = 1
    try:
        die_with_parent(parent)
        os.setsid()  # Linux may share the CPU by session; and Ctrl-C is for the parent
        name_process(f"lockstep-{role.name}")
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
        if role.nice:
            lower_priority(role.nice)
        run_host(plan, work, channel.fileno())
        code = 0
    except (OperatorFault, ClientError) as error:
        send(WorkerStatus(fault=str(error), is_lasting=is_configuration_error(error)))
    except BaseException:  # outermost: it must not unwind into the parent's stack
        log.exception("process %s failed", role.name)
    finally:
        os._exit(code)
