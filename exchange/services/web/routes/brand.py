"""The operator's brand, for anyone."""

from __future__ import annotations

import msgspec
from aiohttp import web

from exchange.feeds.refdata.brand import brand_of
from exchange.model.store.namespaces import LOGO
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import PREFIX, route
from exchange.services.web.problems import Problem
from exchange.venue.logo import stored_logo

LOGO_HEADERS = {
    "Cache-Control": "public, max-age=31536000, immutable",
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'unsafe-inline'; img-src data:; sandbox"
    ),
}


class BrandView(View):
    """The operator's name, colours, logo and legal links.

    What is not set is empty. A customer accepts the terms by their `termsVersion`.
    """

    name: str
    issuer: str
    support_email: str
    terms_url: str
    terms_revision: str
    terms_version: str
    privacy_url: str
    accent_color: str
    header_color: str
    logo_url: str


class LogoRef(Params, frozen=True):
    """Parameters that select the venue's logo: the last part of `logoUrl`."""

    digest: Name


@route("GET", "/brand", Permission.PUBLIC)
async def get_brand(call: Call) -> BrandView:
    """Get the venue's name, logo, colours, terms, privacy notice and support address."""
    brand = brand_of(call.ctx.records)
    values = msgspec.structs.asdict(brand)
    logo_url = values.pop("logo") and f"{PREFIX}/brand/logo/{brand.logo}"
    return BrandView(**values, terms_version=brand.terms_version, logo_url=logo_url)


@route("GET", "/brand/logo/{digest}", Permission.PUBLIC)
async def get_logo(call: Call, params: LogoRef) -> web.Response:
    """Download the logo."""
    parts = ((key, record.value) for key, record in call.ctx.records.items(LOGO))
    logo = stored_logo(params.digest, parts)
    if logo is None:
        raise Problem(404, "NOT_FOUND", f"no usable logo {params.digest!r}; see GET /brand")
    return web.Response(body=logo.content, content_type=logo.media_type, headers=LOGO_HEADERS)
