"""Fill a service's table of the configuration with the defaults of the venue's edition."""

from __future__ import annotations

import json
from typing import Any

import msgspec

from exchange.model.venue.editions import default_of, keys_of_table
from exchange.services.runtime.settings import ProcessPlan


def config_under(edition: str, plan: ProcessPlan, service: str) -> Any:
    """The table, with the edition's value for each key that the configuration leaves out."""
    keys = keys_of_table(service).items()
    values = {name: default_of(edition, key) for name, key in keys if key not in plan.explicit}
    config = getattr(plan.settings, service)
    return msgspec.structs.replace(config, **values) if values else config


def overrides_of(plan: ProcessPlan, service: str) -> dict[str, str]:
    """The keys of an edition that the configuration sets itself, with their values as JSON."""
    config, keys = getattr(plan.settings, service), keys_of_table(service).items()
    return {key: json.dumps(getattr(config, name)) for name, key in keys if key in plan.explicit}
