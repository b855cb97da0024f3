"""Load a strategy from a Python file, with parameters from a command line."""

from __future__ import annotations

import importlib.util
import sys
from collections.abc import Iterable
from decimal import Decimal
from pathlib import Path

from exchange.backtest.instruments import TRUTH
from exchange.backtest.strategy import Strategy
from exchange.model.notation.spelling import choose
from exchange.sim import arguments as a

_MODULE = "lockstep_strategy"


def load_strategy(source: str, settings: Iterable[str] = ()) -> Strategy:
    """The strategy of `FILE` or `FILE:CLASS`, with `NAME=VALUE` settings. Raises ValueError."""
    name, _, wanted = source.partition(":")
    spec = importlib.util.spec_from_file_location(_MODULE, name)
    if not Path(name).is_file() or spec is None or spec.loader is None:
        raise ValueError(f"{name} is not a Python file; the strategy is the first argument")
    module = sys.modules[_MODULE] = importlib.util.module_from_spec(spec)
    sys.path.append(str(Path(name).resolve().parent))  # for the modules beside it
    spec.loader.exec_module(module)
    classes = {
        key: one
        for key, one in vars(module).items()
        if isinstance(one, type) and issubclass(one, Strategy) and one.__module__ == _MODULE
    }
    if not classes:
        raise ValueError(f"{name} defines no subclass of exchange.backtest.Strategy")
    if not wanted and len(classes) > 1:
        raise ValueError(f"{name} defines {', '.join(classes)}; choose with {name}:CLASS")
    wanted = wanted or next(iter(classes))
    a.check_names("class", [wanted], classes)
    strategy = classes[wanted]()
    for setting in settings:
        key, equals, text = (part.strip() for part in setting.partition("="))
        if not equals:
            raise ValueError(f"{setting!r} must be NAME=VALUE")
        key = key.replace("-", "_")
        a.check_names("parameter", [key], strategy.parameters())
        setattr(strategy, key, _like(getattr(strategy, key), key, text))
    return strategy


def _like(default: object, name: str, text: str) -> object:
    if isinstance(default, bool):
        return TRUTH[choose(text, TRUTH)]
    if isinstance(default, int):
        if (value := a.number(name, text)) != value.to_integral_value():
            raise ValueError(
                f"{name}: {text} must be a whole number like its default; for fractions, "
                f"write {name} = Decimal({default}) in the strategy"
            )
        return a.scaled(name, text, 0)
    if isinstance(default, float | Decimal):
        return type(default)(a.number(name, text))
    return text
