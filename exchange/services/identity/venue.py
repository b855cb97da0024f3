"""How the venue presents itself to its users: its name, address and terms."""

from __future__ import annotations

from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.brand import brand_of
from exchange.services.identity.config import Config
from exchange.services.runtime import Context


def venue_name(ctx: Context[Config]) -> str:
    """The brand's name, or else the configured one."""
    return brand_of(ctx.records).name or ctx.config.venue_name


def mail_footer(ctx: Context[Config]) -> str:
    """The signature of each mail; "" for a venue without a brand."""
    brand = brand_of(ctx.records)
    links = {"Support": brand.support_email, "Terms": brand.terms_url, "Privacy": brand.privacy_url}
    lines = [f"{label}: {value}" for label, value in links.items() if value]
    return "\n".join(["\n\n-- ", venue_name(ctx), *lines]) if lines or brand.name else ""


async def console_url(ctx: Context[Config]) -> str:
    """Where links lead. A trial venue's console may have another port at each start."""
    if ctx.config.console_url:
        return ctx.config.console_url.rstrip("/")
    for service in await ctx.client.services():
        if "http" in service.endpoints:
            return str(service.endpoints["http"])
    raise ClientFault("FAILED_PRECONDITION", "the web service is not running")


def check_terms(ctx: Context[Config], accepted: str) -> str:
    """The version of the terms; "" if there are none. Raises ClientFault unless it is accepted."""
    version = brand_of(ctx.records).terms_version
    if version and accepted.strip() != version:
        raise invalid("accept_terms", f"read and accept the present terms, version {version!r}")
    return version
