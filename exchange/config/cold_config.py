"""The `[cold_storage]` table of services.toml."""

from __future__ import annotations

import re
from typing import Annotated, Final

import msgspec

from exchange.errors import OperatorFault

SERVICES: Final = "audit", "orders", "clearing"


class ColdConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where `audit`, `orders` and `clearing` move their old data, which they go on serving.

    Attributes:
        url: s3://BUCKET/PREFIX; "" = nothing moves.
        s3_endpoint: URL of an S3 server other than AWS.
        after_days: the age at which data moves.
    """

    url: str = ""
    s3_endpoint: str = ""
    after_days: Annotated[float, msgspec.Meta(gt=0, le=36_500)] = 7.0

    def check(self) -> None:
        """Raise OperatorFault for an unusable address."""
        if "@" in self.url + self.s3_endpoint:
            raise OperatorFault(
                "cold_storage takes no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            )
        if self != ColdConfig() and not re.fullmatch(r"(?i)s3://[\w.-]+(/\S*)?", self.url):
            raise OperatorFault(f"cold_storage.url must be s3://BUCKET/PREFIX, not {self.url!r}")
        if self.s3_endpoint and not re.fullmatch(r"(?i)https?://\S+", self.s3_endpoint):
            raise OperatorFault(
                f"cold_storage.s3_endpoint must be https://HOST:PORT, not {self.s3_endpoint!r}"
            )
