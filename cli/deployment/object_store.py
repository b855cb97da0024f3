"""Where a new venue keeps its log archive, history and old data on S3, and the credentials."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from exchange.errors import OperatorFault
from exchange.files.text import replace_text

ENVIRONMENT_FILE = "s3.env"
_TEMPLATE = """# Credentials for S3, unless the host has a role.
#AWS_ACCESS_KEY_ID=
#AWS_SECRET_ACCESS_KEY=
#AWS_DEFAULT_REGION=
"""
_URL = re.compile(r"s3://[\w.-]+(/[^\s?#]*)?")
_ENDPOINT = re.compile(r"https?://[^\s/?#]+(/\S*)?")
_VARIABLE = re.compile(r"""(?:export +)?(AWS_[A-Z0-9_]+)=(["']?)([^\s"'\\$#]+)\2""")
"""Only values that systemd and Compose read alike without quotes."""


class ObjectStore(NamedTuple):
    """The S3 prefix and credentials for a new venue's log archive, history and old data.

    It is laid out as the chart lays out `s3.url`.
    """

    url: str
    endpoint: str
    variables: Mapping[str, str]

    @classmethod
    def parse(cls, url: str, endpoint: str, credentials: Path | None) -> ObjectStore:
        """From the options of `exchange init`. Raises OperatorFault."""
        if "@" in url + endpoint:
            raise OperatorFault(
                "--s3 and --s3-endpoint take no credentials; name a file with --s3-credentials"
            )
        if not _URL.fullmatch(url):
            raise OperatorFault(f"--s3 {url!r} must be s3://BUCKET/PREFIX")
        if endpoint and not _ENDPOINT.fullmatch(endpoint):
            raise OperatorFault(f"--s3-endpoint {endpoint!r} must be https://HOST[:PORT]")
        return cls(url.rstrip("/"), endpoint, _read_variables(credentials) if credentials else {})

    def of_shard(self, name: str) -> ObjectStore:
        """The part of the prefix that a further shard uses."""
        return self._replace(url=f"{self.url}/{name}")

    def retention(self) -> dict[str, str]:
        """Keys of a node's `[retention]`."""
        return _given(archive_url=f"{self.url}/archive", archive_endpoint=self.endpoint)

    def service_tables(self) -> dict[str, dict[str, str]]:
        """Tables of services.toml."""
        history = _given(store=f"{self.url}/history", s3_endpoint=self.endpoint)
        return {"history": history, **self.cold_storage()}

    def cold_storage(self) -> dict[str, dict[str, str]]:
        """The cold storage table, which the chart does not derive from `s3.url`."""
        return {"cold_storage": _given(url=f"{self.url}/cold", s3_endpoint=self.endpoint)}

    def write_environment(self, venue: Path) -> None:
        """Write the private file that the systemd units and Compose read."""
        lines = "".join(f"{name}={value}\n" for name, value in self.variables.items())
        replace_text(venue / ENVIRONMENT_FILE, lines or _TEMPLATE)


def _given(**values: str) -> dict[str, str]:
    return {key: value for key, value in values.items() if value}


def _read_variables(path: Path) -> dict[str, str]:
    try:
        lines = path.read_text("utf-8-sig").splitlines()
    except (OSError, UnicodeDecodeError) as error:
        raise OperatorFault(f"--s3-credentials {path} cannot be read: {error}") from error
    variables = {}
    for number, line in enumerate(map(str.strip, lines), 1):
        if found := _VARIABLE.fullmatch(line):
            variables[found[1]] = found[3]
        elif line and not line.startswith("#"):  # the line is not shown: it may hold the secret
            raise OperatorFault(
                f"line {number} of {path} must be AWS_NAME=VALUE, with no space, quote, "
                "backslash, $ or # in the value"
            )
    if not variables:
        raise OperatorFault(f"{path} sets nothing; add AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    pair = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"}
    if len(lacking := pair - variables.keys()) == 1:
        raise OperatorFault(f"{path} sets {', '.join(variables)}; add {lacking.pop()}")
    return variables
