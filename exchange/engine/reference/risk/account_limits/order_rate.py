"""Order rate limits per member and per session (R8.5), as integer token buckets on log time.

An independent account has its own bucket instead of its member's, of the same size. A sub-account
uses the bucket of its main account.

A bucket holds at most `burst` tokens, or `rate` if no burst is set. It gains `rate` tokens a second
and loses one for each accepted order or replace. A rejected one takes no token, and so leaves no
trace. A replace that changes nothing skips the check, and an order list can be larger than the
bucket, but neither overdraws it. Levels are tokens times 1e9, so a nanosecond adds exactly `rate`.
"""

from __future__ import annotations

from exchange.engine.reference.risk.risk_state import TokenBucket
from exchange.engine.reference.state import State
from exchange.model.market.instrument import Account
from exchange.model.money.risk import MemberLimits
from exchange.model.store.shards import shard_share

_TOKEN = 1_000_000_000


def _buckets_and_key(state: State, account: Account) -> tuple[dict[int, TokenBucket], int]:
    """Where a main account's bucket is stored: under its own id, or under its member's."""
    if account.independent:
        return state.risk.account_buckets, account.account_id
    return state.risk.member_buckets, account.member_id


def shard_rate_and_burst(state: State, limits: MemberLimits) -> tuple[int, int]:
    """This shard's part of a member's order rate and burst (R8.15)."""
    shard_count = state.risk.shard_count
    return shard_share(limits.order_rate, shard_count), shard_share(limits.order_burst, shard_count)


def is_rate_exceeded(state: State, account_id: int, session_id: int, count: int = 1) -> bool:
    """Whether the sender's bucket, or the session's (0 = none), lacks tokens for `count` orders."""
    account = state.main_account(account_id)
    limits = state.risk.member_limits.get(account.member_id)
    if limits is None:
        return False
    now_ns = state.now_ns
    if limits.order_rate:
        buckets, key = _buckets_and_key(state, account)
        bucket = buckets.get(key)
        rate, burst = shard_rate_and_burst(state, limits)
        if _level(bucket, rate, burst, now_ns) < _level_needed(count, burst or rate):
            return True
    if limits.session_rate and session_id:
        bucket = state.risk.session_buckets.get(session_id)
        needed = _level_needed(count, limits.session_burst or limits.session_rate)
        return _level(bucket, limits.session_rate, limits.session_burst, now_ns) < needed
    return False


def take_token(state: State, account_id: int, session_id: int) -> None:
    """Take a token from the sender's and the session's bucket for an accepted order or replace."""
    risk = state.risk
    account = state.main_account(account_id)
    limits = risk.member_limits.get(account.member_id)
    if limits is None:
        return
    now_ns = state.now_ns
    if limits.order_rate:
        buckets, key = _buckets_and_key(state, account)
        bucket = buckets.get(key)
        rate, burst = shard_rate_and_burst(state, limits)
        level = _level(bucket, rate, burst, now_ns)
        buckets[key] = TokenBucket(max(level - _TOKEN, 0), now_ns)
    if limits.session_rate and session_id:
        bucket = risk.session_buckets.get(session_id)
        level = _level(bucket, limits.session_rate, limits.session_burst, now_ns)
        risk.session_buckets[session_id] = TokenBucket(max(level - _TOKEN, 0), now_ns)


def refill_buckets(state: State, member_id: int) -> None:
    """Refill the buckets of a member, its accounts and its sessions after its limits changed."""
    risk = state.risk
    risk.member_buckets.pop(member_id, None)
    risk.account_buckets = {
        account_id: bucket
        for account_id, bucket in risk.account_buckets.items()
        if state.accounts[account_id].member_id != member_id
    }
    for session in state.sessions.values():
        if session.member_id == member_id:
            risk.session_buckets.pop(session.session_id, None)


def _level_needed(count: int, capacity: int) -> int:
    """The level for `count` orders. An order list larger than the bucket needs it full (R3.10)."""
    return min(count, capacity) * _TOKEN


def _level(bucket: TokenBucket | None, rate: int, burst: int, now_ns: int) -> int:
    """A bucket's level at `now_ns`. A bucket that is not stored is full."""
    full = (burst or rate) * _TOKEN
    if bucket is None:
        return full
    return min(full, bucket.level + (now_ns - bucket.ts_ns) * rate)
