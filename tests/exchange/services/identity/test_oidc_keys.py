"""Signing keys as RFC 7517 allows them, and the scopes of OpenID Connect Core 5.4."""

from __future__ import annotations

import time
from urllib.parse import parse_qs, urlsplit

import jwt
import pytest
from aiohttp import test_utils, web
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from exchange.errors import ClientFault
from exchange.services.identity.config import OidcConfig
from exchange.services.identity.sign_in.oidc import OidcClient


async def test_optional_key_fields_and_scopes():
    key, curve = rsa.generate_private_key(65537, 2048), ec.generate_private_key(ec.SECP256R1())
    public = jwt.algorithms.RSAAlgorithm.to_jwk(key.public_key(), as_dict=True)
    keys = [
        jwt.algorithms.ECAlgorithm.to_jwk(curve.public_key(), as_dict=True),
        public | {"kid": "any"},
        public | {"kid": "bound", "alg": "RS256"},
        public | {"kid": "sealing", "use": "enc"},
    ]

    async def answer(_request):
        names = ("issuer", "authorization_endpoint", "token_endpoint", "jwks_uri")
        return web.json_response(dict.fromkeys(names, url) | {"keys": keys})

    async def subject(algorithm, signer=key, **header):
        claims = {"iss": url, "aud": "c", "sub": "s", "exp": time.time() + 600}
        return (await provider.validate(jwt.encode(claims, signer, algorithm, header), "c"))["sub"]

    async with test_utils.RawTestServer(answer) as server:
        url = str(server.make_url(""))
        provider = OidcClient(OidcConfig(url, "c", url, user_claim="email", scopes=("groups",)), "")
        for algorithm in ("RS256", "RS512", "PS256"):
            assert await subject(algorithm, kid="any") == await subject(algorithm) == "s"
        assert await subject("ES256", curve) == "s"
        for algorithm, signer, kid in (
            ("PS256", key, "bound"),
            ("RS256", key, "sealing"),
            ("HS256", "x" * 32, "any"),
        ):
            with pytest.raises(ClientFault):
                await subject(algorithm, signer, kid=kid)
        query = parse_qs(urlsplit(await provider.authorization_url("v" * 43)).query)
        assert query["scope"] == ["openid profile email groups"]
