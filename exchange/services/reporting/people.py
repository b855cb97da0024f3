"""The clients, decision makers and executors of orders, from party data or else the settings."""

from __future__ import annotations

from exchange.api.v1.party_service_pb2 import Party
from exchange.model.orders.order_state import OrderState
from exchange.services.audit.records import algo_id
from exchange.services.reporting import iso20022 as iso
from exchange.services.reporting.job import ReportJob
from exchange.services.runtime.lookups import account_names, member_name, party_name
from exchange.services.runtime.peers.parties import CONCAT

FOR_CLIENT = frozenset({"AOTC", "MTCH"})
_CAPACITIES = {"agency": "AOTC", "principal": "DEAL", "riskless_principal": "MTCH"}


def firm(job: ReportJob, order: OrderState) -> Party:
    """The member."""
    return job.parties[member_name(job.directory, order.member_id)]


def holder(job: ReportJob, order: OrderState) -> Party:
    """The holder of the order's account."""
    return job.parties[party_name(job.directory, order.account_id)]


def capacity(job: ReportJob, order: OrderState) -> str:
    """The order's, else its account's; "" if neither states one."""
    return iso.capacity(order) or _CAPACITIES.get(holder(job, order).capacity, "")


def client(job: ReportJob, order: OrderState) -> Party:
    """For whom an agency or riskless order is. It has an LEI or a national id, or is a problem."""
    party, account = holder(job, order), "/".join(account_names(job.directory, order.account_id))
    if party.lei or party.national_id:
        return party
    if not (lei := job.config.client_leis.get(account, "")):
        job.problems.add(f"client account {account} has no LEI or national id; see `exctl party`")
    return Party(party=party.party, lei=lei)


def decision_maker(job: ReportJob, order: OrderState, code: str) -> str:
    """SCHEME:ID of who decided at the member. For a client, only its own entry counts."""
    party, member = holder(job, order), firm(job, order)
    if code in FOR_CLIENT:
        return "" if party.party == member.party else party.decision_maker
    return party.decision_maker or member.decision_maker


def executor(job: ReportJob, order: OrderState) -> tuple[str, str]:
    """SCHEME:ID of who executed the order, and the country of the branch."""
    member = firm(job, order)
    if algo := algo_id(order.cl_ord_id):
        return f"ALGO:{algo}", ""
    if known := holder(job, order).executor or member.executor:
        return known, member.country
    country, _, code = job.config.executors.get(member.party, "").partition(":")
    for whole in (code, country + code):
        if CONCAT.fullmatch(whole):
            return f"CONCAT:{whole}", country
    return code and f"NIDN:{code}", country


def identification(person: str) -> iso.Tree:
    """SCHEME:ID as a GenericPersonIdentification."""
    scheme, _, code = person.partition(":")
    return {"Id": code, f"SchmeNm/{'Prtry' if scheme == 'CONCAT' else 'Cd'}": scheme}
