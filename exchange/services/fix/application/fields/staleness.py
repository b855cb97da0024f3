"""Reject FIX requests that were already stale when they were sent.

Only the client's own timestamps are compared, so its clock may be off.
"""

from __future__ import annotations

from exchange.protocols.fix.codec import FixMessage, timestamp_ns
from exchange.services.fix.application.fields.values import STALE, RefusalError
from exchange.services.fix.config import Config


def age_of(message: FixMessage, config: Config) -> float:
    """Seconds from OrigSendingTime (122) or TransactTime (60) to SendingTime (52)."""
    is_poss_dup = message.get(43) == "Y"
    origin_tags = [122] if is_poss_dup else []
    if config.check_transact_time or message.get(97) == "Y":  # PossResend
        origin_tags.append(60)
    if not origin_tags:
        return 0
    sent_ns = timestamp_ns(message[52]) or 0
    first_ns = min(timestamp_ns(message.get(tag, "")) or sent_ns for tag in origin_tags)
    return max(sent_ns - first_ns, 0) / 1e9


def too_late_text(age_max_s: float) -> str:
    """The rejection of a request that became stale while it waited in the gateway."""
    return f"not entered: the request did not reach the exchange in {age_max_s:g} s"


def check_age(message: FixMessage, config: Config) -> None:
    """Raise RefusalError if a request was stale when it was sent."""
    age_s = age_of(message, config)
    if age_s > config.order_age_max_s:
        text = (
            f"stale: the request is {age_s:.0f} s old, and the limit is "
            f"{config.order_age_max_s:g} s; this copy was not entered"
        )
        raise RefusalError(text, STALE)
