"""R8.5: order rates, as integer token buckets on log time, per member and per session.

An independent account has a bucket of its own in place of its member's, of the same size. A
sub-account uses the bucket of its main account.

A bucket holds at most `burst` tokens (`rate` where no burst is given), gains `rate` tokens a second
and loses one with each order or replace that is accepted; what is refused takes none, so a refusal
leaves no trace. What passes unjudged (a replace of terms alone, an order of the venue's own)
empties a bucket and never overdraws it. Levels are tokens times 1e9: a nanosecond adds `rate`,
exactly.
"""

from __future__ import annotations

from exchange.engine.reference.risk.risk_books import Bucket
from exchange.engine.reference.state import State
from exchange.model.market.instrument import Account
from exchange.model.money.risk import MemberLimits
from exchange.model.store.shards import shard_share

_TOKEN = 1_000_000_000


def _place(state: State, account: Account) -> tuple[dict[int, Bucket], int]:
    if account.independent:
        return state.risk.account_buckets, account.account_id
    return state.risk.member_buckets, account.member_id


def _share(state: State, limits: MemberLimits) -> tuple[int, int]:
    shares = state.risk.shares
    return shard_share(limits.order_rate, shares), shard_share(limits.order_burst, shares)


def is_rate_exceeded(state: State, account_id: int, session_id: int, count: int = 1) -> bool:
    """Whether the sender's bucket, or that of the session (0 = none), is too low for `count`."""
    account = state.main_account(account_id)
    limits = state.risk.member_limits.get(account.member_id)
    if limits is None:
        return False
    now_ns = state.now_ns
    if limits.order_rate:
        buckets, owner = _place(state, account)
        bucket = buckets.get(owner)
        rate, burst = _share(state, limits)
        if _level(bucket, rate, burst, now_ns) < _needed(count, burst or rate):
            return True
    if limits.session_rate and session_id:
        bucket = state.risk.session_buckets.get(session_id)
        needed = _needed(count, limits.session_burst or limits.session_rate)
        return _level(bucket, limits.session_rate, limits.session_burst, now_ns) < needed
    return False


def take_token(state: State, account_id: int, session_id: int) -> None:
    """Count an accepted order or replace."""
    risk, account = state.risk, state.main_account(account_id)
    limits = risk.member_limits.get(account.member_id)
    if limits is None:
        return
    now_ns = state.now_ns
    if limits.order_rate:
        buckets, owner = _place(state, account)
        bucket = buckets.get(owner)
        level = _level(bucket, *_share(state, limits), now_ns)
        buckets[owner] = Bucket(max(level - _TOKEN, 0), now_ns)
    if limits.session_rate and session_id:
        bucket = risk.session_buckets.get(session_id)
        level = _level(bucket, limits.session_rate, limits.session_burst, now_ns)
        risk.session_buckets[session_id] = Bucket(max(level - _TOKEN, 0), now_ns)


def forget_buckets(state: State, member_id: int) -> None:
    """Fill the buckets of a member anew: its limits have changed."""
    state.risk.member_buckets.pop(member_id, None)
    risk = state.risk
    risk.account_buckets = {
        key: x
        for key, x in risk.account_buckets.items()
        if state.accounts[key].member_id != member_id
    }
    for session in state.sessions.values():
        if session.member_id == member_id:
            state.risk.session_buckets.pop(session.session_id, None)


def _needed(count: int, size: int) -> int:
    """A list that is larger than the bucket needs it full."""
    return min(count, size) * _TOKEN


def _level(bucket: Bucket | None, rate: int, burst: int, now_ns: int) -> int:
    full = (burst or rate) * _TOKEN
    if bucket is None:
        return full
    return min(full, bucket.level + (now_ns - bucket.ts_ns) * rate)
