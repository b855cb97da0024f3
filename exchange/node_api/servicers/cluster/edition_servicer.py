"""EditionService, and the edition of a venue whose rules are upgraded."""

from __future__ import annotations

import json
import secrets

from exchange.api.v1 import edition_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.store.namespaces import POLICIES, SETTINGS
from exchange.model.venue.editions import OLDEST_RULES, parse_edition
from exchange.model.venue.venue_settings import EDITION, OVERRIDES, SKIPPED_RULES_12
from exchange.model.versions.rules_version import RULES_9, RULES_10, RULES_12, ActivateRules
from exchange.node_api.servicers.admin_submitter import AdminSubmitter
from exchange.rpc.call import Call
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header


class EditionServicer:
    """The gRPC servicer that reads and sets the venue's edition, which selects its defaults."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def GetEdition(self, request: pb.GetEditionRequest, call: Call) -> pb.GetEditionResponse:
        """The edition in force, and the records that override it."""
        directory = self._core.directory
        stored = {
            key: directory.records.decoded_or(namespace, key, bool, unreadable=True)
            for key, namespace in OVERRIDES.items()
        }
        return pb.GetEditionResponse(
            header=response_header(self._core),
            edition=directory.edition,
            is_named=bool(directory.named_edition),
            overrides={key: json.dumps(x) for key, x in stored.items() if x is not None},
        )

    async def SetEdition(self, request: pb.SetEditionRequest, call: Call) -> pb.SetEditionResponse:
        """Store the edition, if the market's rules can carry out its defaults."""
        core = self._core
        try:
            edition = parse_edition(request.edition)
        except ValueError as error:
            raise invalid("edition", str(error)) from None
        core.refuse_commands()
        needed = OLDEST_RULES[edition]
        if core.directory.rules_version < needed:
            raise ClientFault(
                "RULES_VERSION_TOO_OLD",
                f"setting edition {edition} needs rules version {needed} and this market runs "
                f"version {core.directory.rules_version}: run `exctl cluster upgrade`",
            )
        if core.directory.named_edition != edition:
            await write_record(core, call, POLICIES, EDITION, edition)
        return pb.SetEditionResponse(header=response_header(core))


async def keep_implied_edition(core: Core, call: Call) -> None:
    """Store the edition that old rules imply, before an upgrade hides the venue's age.

    The edition is the same after each step, so a failover may interrupt this anywhere. Other shards
    get the record from the mirror.
    """
    core.refuse_commands()
    directory = core.directory
    is_home = directory.shards.own in {"", directory.shards.home}
    if directory.rules_version >= RULES_10 or directory.named_edition or not is_home:
        return
    if directory.rules_version < RULES_9:  # which has no records
        desk = AdminSubmitter(core)
        await desk.submit(ActivateRules(RULES_9, **desk.signature(call, secrets.token_hex(12))))
    await write_record(core, call, POLICIES, EDITION, directory.edition)


async def note_skipped_rules(core: Core, call: Call) -> None:
    """Store `SKIPPED_RULES_12` on the home shard. Call it after `keep_implied_edition`."""
    directory = core.directory
    is_home = directory.shards.own in {"", directory.shards.home}
    is_noted = directory.records.version(SETTINGS, SKIPPED_RULES_12)
    if is_home and directory.rules_version < RULES_12 and not is_noted:
        await write_record(core, call, SETTINGS, SKIPPED_RULES_12, value=True)
