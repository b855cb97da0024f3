"""Requests that a running clearing service refuses only because it sets a hold on every shard.

Unsettled proceeds stay on the shard of their sale, also in an outage. Once clearing has seen the
sale, it holds the same amount of the account's settled cash on the other shard too.
"""

from __future__ import annotations

from chaos.outages.requests import HOME, SECOND
from chaos.outages.result import Result
from chaos.outages.schedule import Step


def repeated_holds(disturbed: Result) -> dict[int, str]:
    """By step number, the shard from which an accepted request took such settled cash."""
    far_shares = {step.args[0] for step in disturbed.accepted("share") if SECOND in step.args}
    found = {}
    for number, answer in disturbed.answers.items():
        step = answer.step
        if answer.refusal or step.verb not in {"send", "withdraw"}:
            continue
        source = step.args[1] if step.verb == "send" else HOME
        sold_on = {SECOND if x in far_shares else HOME for x in _unseen_sales(disturbed, step)}
        if sold_on and source not in sold_on:
            found[number] = source
    return found


def _unseen_sales(disturbed: Result, request: Step) -> list[str]:
    """The symbols that a request's account has sold since clearing went down."""
    return [
        sale.args[1]
        for outage in disturbed.outages
        if outage.service == "clearing" and request.at < outage.ended
        for sale in disturbed.accepted("sell")
        if sale.args[0] == request.args[0] and outage.began <= sale.at < request.at
    ]
