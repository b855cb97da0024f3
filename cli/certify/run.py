"""Run `exchange certify`: start a throwaway venue, and take a client through the cases."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Collection
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

from cli.certify.cases import CASES, Case, login
from cli.certify.examiner import COUNTERPARTY, MEMBER, CaseInstruction, Examiner, Failed
from cli.certify.packet_decoders import FixPacketDecoder, OuchPacketDecoder
from cli.certify.proxy import CertificationProxy
from cli.local.demo.starter_market import set_up
from cli.local.ports import LOOPBACK
from exchange.client import AsyncClient
from exchange.config.node_config import NodeConfig, OuchConfig
from exchange.errors import OperatorFault
from exchange.node.composition import Node
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import make_plan

Line = dict[str, Any]
"""One line of output; `event` is venue, step, result or summary."""

START_S = 60.0
PASSED, FAILED, SKIPPED = "passed", "failed", "skipped"


async def certify(
    protocol: str,
    report: Callable[[Line], None],
    *,
    port: int = 0,
    timeout_s: float = 120,
    only: Collection[str] = (),
) -> bool:
    """Whether every chosen case passed. Raises OperatorFault if the venue cannot start."""
    async with AsyncExitStack() as cleanup:
        exam, details = await _start(cleanup, protocol, port, timeout_s)
        report({"event": "venue", "protocol": protocol, **details})
        counts = dict.fromkeys((PASSED, FAILED, SKIPPED), 0)
        for name, case in CASES[protocol].items():
            result, reason = SKIPPED, "not chosen"
            if case is login or not only or name in only:
                result, reason = await _run(exam, case, report)
            counts[result] += 1
            report({"event": "result", "case": name, "result": result, "reason": reason})
        report({"event": "summary", **counts, "certified": counts[PASSED] == len(CASES[protocol])})
        return counts[PASSED] == len({"login", *(only or CASES[protocol])})


async def _run(exam: Examiner, case: Case, report: Callable[[Line], None]) -> tuple[str, str]:
    def ask(step: CaseInstruction) -> None:
        terms = {name: value for name, value in step._asdict().items() if value}
        report({"event": "step", "case": case.__name__, **terms})

    exam.ask = ask
    try:
        if case is not login:
            if not exam.has_logged_in:
                return SKIPPED, "no session"
            await exam.begin()
            if not exam.relay.is_logged_in:  # an earlier case lost it
                exam.has_logged_in = False
                await login(exam)
        await case(exam)
    except Failed as failure:
        return FAILED, str(failure)
    return PASSED, ""


async def _start(
    cleanup: AsyncExitStack, protocol: str, port: int, timeout_s: float
) -> tuple[Examiner, Line]:
    folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="lockstep-certify-")))
    anywhere = f"{LOOPBACK}:0"
    ouch = OuchConfig(anywhere, cancel_on_disconnect=False, strict=True, day_events=True)
    node = Node(NodeConfig(str(folder / "node"), listen=anywhere, ouch=ouch))
    await node.start()
    cleanup.push_async_callback(node.stop)
    admin, counterparty = [
        await cleanup.enter_async_context(client)
        for client in (
            AsyncClient(node.endpoint, operator="certify", timeout=START_S),
            AsyncClient(node.endpoint, member=COUNTERPARTY, timeout=START_S),
        )
    ]
    await set_up(admin)
    key = await admin.create_api_key(member=MEMBER)
    table: Line = {"endpoints": node.endpoint, "data_dir": "services", "fix": {"listen": anywhere}}
    services = {"fix": load_service("fix")} if protocol == "fix" else {}
    host = ServiceHost(make_plan(services, table, folder))
    cleanup.push_async_callback(host.stop)
    await host.start()
    await host.settle(START_S)
    if protocol not in host.endpoints:
        alarms = "; ".join(alarm for one in host.statuses() for alarm in one.alarms)
        raise OperatorFault(f"the test venue's {protocol} gateway did not start: {alarms}")
    relay = CertificationProxy(
        FixPacketDecoder() if protocol == "fix" else OuchPacketDecoder(), host.endpoints[protocol]
    )
    details = {"endpoint": await relay.start(port)}
    cleanup.push_async_callback(relay.stop)
    if protocol == "fix":
        comp_id = host.runners["fix"].context.config.comp_id
        details |= {"target_comp_id": comp_id, "username": key.key, "password": key.secret}
    else:
        details |= {"username": key.ouch_username, "password": key.ouch_password}
    return Examiner(relay, admin, counterparty, timeout_s), details
