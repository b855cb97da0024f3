"""Seeded order requests for the tests of the native path. They are written as `35=D|11=a|...`."""

from __future__ import annotations

OPTIONS = (
    *("", "", "", "|59=0", "|59=1", "|21=1", "|1=@account", "|21=3|1=@account|58=a=b", "|18=6"),
    *("|15=USD", "|528=A", "|48=ABC|22=8", "|453=1|448=DESK|447=D|452=12", "|526=second", "|77=O"),
)
"""Fields that an order keeps, and that its replaces repeat."""
PRICES = ("99.9", "99.95", "100", "100.00", "100.050", "100.1")


class RandomRequests:
    """Orders of one session, and cancels and replaces of those that it believes to be open."""

    def __init__(self, chance, prefix, account):
        self.chance, self._prefix, self._account = chance, prefix, account
        self._count, self.open = 0, {}

    def new_id(self):
        self._count += 1
        return f"{self._prefix}{self._count}"

    def amounts(self):
        quantity = self.chance.choice(("{}", "{}.0", "0{}")).format(self.chance.randint(1, 30))
        return f"38={quantity}|44={self.chance.choice(PRICES)}"

    def order(self):
        name, options = self.new_id(), self.chance.choice(OPTIONS)
        terms = f"55=ABC|54={self.chance.choice('12')}|40=2{options}"
        self.open[name] = terms.replace("@account", self._account)
        return f"35=D|11={name}|{self.open[name]}|{self.amounts()}"

    def next(self):
        """An order, replace or cancel. The exchange rejects some: their order has traded."""
        kind = self.chance.choice("DDDGGF") if self.open else "D"
        if kind == "D":
            return self.order()
        former = self.chance.choice(list(self.open)[-4:])
        name, terms = self.new_id(), self.open.pop(former)
        if kind == "F":
            described = self.chance.choice(("", "|55=ABC", "|" + terms.partition("|40=")[0]))
            return f"35=F|11={name}|41={former}{described}"
        self.open[name] = terms
        return f"35=G|11={name}|41={former}|{terms}|{self.amounts()}"
