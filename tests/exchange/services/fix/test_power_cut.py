"""Under the newest edition, a report is on disk before the client sees it."""

from __future__ import annotations

from exchange.services.fix import redo_log
from storage.wal import WriteAheadLog
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.waiting import eventually


async def test_a_change_of_edition_makes_commits_durable(tmp_path, monkeypatch):
    synced, folder = [], tmp_path / "services/fix"
    monkeypatch.setattr(
        WriteAheadLog, "flush", lambda _: synced.append(b"".join(redo_log.read_records(folder)))
    )
    async with venue(tmp_path, "fix", edition="0.3") as v:
        trader = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        assert not synced
        await v.admin.set_edition("0.4")
        await eventually(lambda: synced)
        report = await trader.ask("35=D|11=a|55=@|54=1|38=1|40=2|44=100", "150=0")
        assert f"\x0117={report[17]}\x01".encode() in synced[-1]
        await trader.logout()
