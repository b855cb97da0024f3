"""The fenced market with two more shares, which options deliver too, and option splits (R14.5)."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model.command import Halt, UpdateInstrument
from exchange.model.enums import InstrumentStatus
from exchange.model.market.corporate_action import ApplyExDate
from exchange.model.market.instrument import mask_of
from exchange.model.money.transfer import Transfer, TransferLeg
from exchange.model.store.namespaces import DELIVERABLES, EX_DATES
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord
from tests.fuzz.fenced_market import FencedMarket
from tests.fuzz.margin_market import OPTIONS, SHARE

SPUN_OFF = 12, 13
_RECORDS = "12 1", "12 1", "12 2", "13 1", "12 1 13 1", "4 1"
_ODD_RECORDS = "", "12", "13 1 12 1", "12 0", "1 1", "6 1", "99 1", f"12 {2**62}", "12  1"


class DeliverableMarket(FencedMarket):
    def __init__(self, chance, engine):
        super().__init__(chance, engine)
        self.listed += [replace(self.listed[SHARE - 1], symbol=f"SUB{n}") for n in SPUN_OFF]
        self.favoured = [SHARE, *SPUN_OFF, *OPTIONS] * 8 + [*range(1, 14)]

    def commands(self):
        draws = self.deliverable, self.deliverable, self.cover, self.cover, self.multiply
        found = super().commands()
        return [*found, *self.pick(*draws, self.change)()] if self.pick(0, 0, 1) else found

    def deliverable(self):
        key = self.pick(*OPTIONS * 9, SHARE, "08")
        if not self.pick(*range(8)):
            return [DeleteRecord(ANY_VERSION, DELIVERABLES, str(key), *self.by())]
        return [self.put(DELIVERABLES, key, self.pick(*_RECORDS * 9, *_ODD_RECORDS))]

    def cover(self):
        account, qty = self.pick(1, 2, 3, 4), self.qty() * self.pick(1, 1, 3, -1)
        shares = self.chance.sample((SHARE, *SPUN_OFF), self.pick(1, 3, 3))
        moves = [(x, n, sign * qty) for n in shares for x, sign in ((account, 1), (0, -1))]
        legs = tuple(TransferLeg(*move, 10, "") for move in moves)
        return [Transfer(1, legs, *self.by_clearing(), "why")]

    def multiply(self):
        number, held = self.pick(*OPTIONS), self.pick(SHARE, *SPUN_OFF)
        by = self.pick(self.by, self.by_clearing, self.by_clearing)()
        split = self.pick(number, number, held), *self.pick((2, 1), (3, 1), (1, 2))
        return [
            self.put(EX_DATES, held, self.now_ns),
            ApplyExDate(*split, 0, *by, "why"),
            DeleteRecord(ANY_VERSION, EX_DATES, str(held), *self.by()),
        ]

    def change(self):
        share, option = self.pick(*SPUN_OFF), self.engine().instrument(self.pick(*OPTIONS))
        listed = self.engine().instrument(share).instrument
        terms = replace(option.instrument.option, underlying_id=self.pick(SHARE, share))
        changed, field = self.pick(
            *[(replace(option.instrument, option=terms), "option")] * 30,
            *[(replace(listed, reference_price=self.pick(100, 1_000)), "reference_price")] * 30,
            (replace(listed, status=InstrumentStatus.RETIRED.value), "status"),
            (replace(listed, base_asset="SUB"), "base_asset"),
        )
        fields = [field, *self.pick([], ["reference_price"])]
        by = self.pick(self.by_clearing, self.by_clearing, self.by)()
        update = UpdateInstrument(changed, *by, mask_of(fields))
        return [self.pick(*[update] * 4, Halt(share, 0, 0, *self.by(), "why"))]
