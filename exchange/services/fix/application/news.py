"""The venue's announcements as News (B)."""

from __future__ import annotations

from exchange.model.units import NS_PER_S
from exchange.services.fix.application.peer import Peer
from exchange.services.runtime.peers.announcements import Announcement, watch_announcements


async def send_news(peer: Peer) -> None:
    """Send those in force, then each new one. Every logon does so, so none needs a resend."""
    sent: list[Announcement] = []
    await peer.connection.logged_on.wait()
    async for found in watch_announcements(peer.ctx):
        for one in found:
            if one not in sent:
                lines = [line for line in one.text.splitlines() if line.strip()] or [one.headline]
                published = peer.timestamp(int(one.published_at.timestamp()) * NS_PER_S)
                head = (42, published), (61, int(one.urgent)), (148, one.headline), (33, len(lines))
                peer.send("B", *head, *((58, line) for line in lines), resend=False)
        sent = found
