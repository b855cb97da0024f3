"""OpenID Connect: the authorization code flow with PKCE, and validation of the provider's JWTs.

State and nonce derive from the PKCE verifier, which only the browser that began the flow holds.
That binds the flow to the browser without any state here.
"""

from __future__ import annotations

import base64
import hashlib
import math
import time
from http import HTTPStatus
from typing import Any
from urllib.parse import quote_plus, urlencode

import aiohttp
import jwt
import msgspec

from exchange.errors import ClientFault, OperatorFault
from exchange.rpc.access.identities import invalid_token
from exchange.services.identity.config import OidcConfig
from exchange.services.runtime.outbound.webhooks import check_url

ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA")
KEY_TYPES = {"RS": "RSA", "PS": "RSA", "ES": "EC", "Ed": "OKP"}
CLAIM_SCOPES = {"email": "email", "phone_number": "phone"}
"""The scopes that release standard claims outside `profile` (OpenID Connect Core 5.4)."""

TIMEOUT_S = 8
LEEWAY_S = 60
CACHE_S = 600
UNKNOWN_KEY_S = 10
RESPONSE_BYTES_MAX = 1 << 20


class _Discovery(msgspec.Struct):
    """An OpenID Connect provider's discovery document."""

    issuer: str
    authorization_endpoint: str
    token_endpoint: str
    jwks_uri: str


class _KeySet(msgspec.Struct):
    """An OpenID Connect provider's signing keys (JWKS)."""

    keys: list[dict[str, Any]]


class OidcClient:
    """A client of one OpenID Connect provider. Refusals and its failures are ClientFaults."""

    _discovery: _Discovery
    _keys: list[dict[str, Any]]

    def __init__(self, config: OidcConfig, client_secret: str) -> None:
        check_url(config.issuer)
        check_url(config.redirect_url)
        self.config = config
        self._client_secret = client_secret
        self._loaded_at = -math.inf

    async def authorization_url(self, verifier: str) -> str:
        """Where to send the browser."""
        await self._load(CACHE_S)
        query = {
            "response_type": "code",
            "scope": " ".join(self._scopes()),
            "client_id": self.config.client_id,
            "redirect_uri": self.config.redirect_url,
            "state": _digest(f"state {verifier}"),
            "nonce": _digest(f"nonce {verifier}"),
            "code_challenge": _digest(verifier),
            "code_challenge_method": "S256",
        }
        endpoint = self._discovery.authorization_endpoint
        return f"{endpoint}{'&' if '?' in endpoint else '?'}{urlencode(query)}"

    async def redeem(self, code: str, state: str, verifier: str) -> dict[str, Any]:
        """The claims of the user whom the provider sent back."""
        if not verifier or state != _digest(f"state {verifier}"):
            raise invalid_token("this sign-in was not started in this browser tab; start again")
        await self._load(CACHE_S)
        client_id, headers = self.config.client_id, {}
        form = {
            "grant_type": "authorization_code",
            "code": code,
            "code_verifier": verifier,
            "redirect_uri": self.config.redirect_url,
        }
        if self._client_secret:
            pair = f"{quote_plus(client_id)}:{quote_plus(self._client_secret)}"
            headers["Authorization"] = f"Basic {base64.b64encode(pair.encode()).decode()}"
        else:
            form["client_id"] = client_id
        answer = await _fetch("POST", self._discovery.token_endpoint, data=form, headers=headers)
        claims = await self.validate(str(answer.get("id_token")), client_id)
        nonce = _digest(f"nonce {verifier}")
        if (claims.get("nonce"), claims.get("azp", client_id)) != (nonce, client_id):
            raise invalid_token("the ID token belongs to another sign-in")
        return claims

    async def validate(self, token: str, audience: str) -> dict[str, Any]:
        """The claims of a current JWT that the provider signed for an audience."""
        try:
            header = jwt.get_unverified_header(token)
            if (algorithm := header.get("alg")) not in ALGORITHMS:
                raise invalid_token(f"the token's algorithm must be one of {', '.join(ALGORITHMS)}")
            for age_s in (CACHE_S, UNKNOWN_KEY_S):  # the provider may have rotated its keys
                await self._load(age_s)
                keys = [key for key in self._keys if _fits(key, header)]
                for key in keys:
                    try:
                        return jwt.decode(
                            token,
                            jwt.PyJWK(key, algorithm),
                            ALGORITHMS,
                            options={"require": ["exp", "sub"]},
                            audience=audience,
                            issuer=self._discovery.issuer,
                            leeway=LEEWAY_S,
                        )
                    except jwt.InvalidSignatureError:
                        if key is keys[-1]:
                            raise
        except jwt.PyJWTError as error:
            raise invalid_token(f"the provider's token is not valid: {error}") from error
        raise invalid_token("the token is signed with a key that the provider does not publish")

    def _scopes(self) -> list[str]:
        needed = CLAIM_SCOPES.get(self.config.user_claim, "profile")
        return list(dict.fromkeys(["openid", "profile", needed, *self.config.scopes]))

    async def _load(self, max_age_s: float) -> None:
        if time.monotonic() - self._loaded_at < max_age_s:
            return
        issuer = self.config.issuer.rstrip("/")
        try:
            document = await _fetch("GET", f"{issuer}/.well-known/openid-configuration")
            found = msgspec.convert(document, _Discovery)
            if found.issuer.rstrip("/") != issuer:
                raise _unusable(f"it calls itself {found.issuer!r}; check identity.oidc.issuer")
            for url in msgspec.structs.astuple(found):
                check_url(url)
            keys = msgspec.convert(await _fetch("GET", found.jwks_uri), _KeySet).keys
        except (msgspec.ValidationError, OperatorFault) as error:
            raise _unusable(str(error)) from error
        self._discovery, self._keys, self._loaded_at = found, keys, time.monotonic()


def _fits(key: dict[str, Any], header: dict[str, Any]) -> bool:
    """Whether a key may have signed a token. Its `alg` and `use` are optional (RFC 7517)."""
    algorithm = header["alg"]
    return (
        header.get("kid") in (None, key.get("kid"))
        and key.get("kty") == KEY_TYPES[algorithm[:2]]
        and key.get("alg", algorithm) == algorithm
        and key.get("use", "sig") == "sig"
    )


async def _fetch(method: str, url: str, **options: Any) -> dict[str, Any]:
    body, timeout = b"", aiohttp.ClientTimeout(TIMEOUT_S)
    try:
        async with aiohttp.request(
            method, url, timeout=timeout, allow_redirects=False, **options
        ) as response:
            async for part in response.content.iter_any():
                body += part
                if len(body) > RESPONSE_BYTES_MAX:
                    raise _unusable(f"{url} sends more than {RESPONSE_BYTES_MAX} bytes")
        if response.status != HTTPStatus.OK:
            raise _unusable(
                f"{url} answers {response.status} {body[:200].decode(errors='replace')}"
            )
        return msgspec.json.decode(body, type=dict[str, Any])
    except (aiohttp.ClientError, TimeoutError, msgspec.DecodeError) as error:
        raise _unusable(f"{url}: {str(error) or 'no answer'}") from error


def _unusable(why: str) -> ClientFault:
    return ClientFault("FAILED_PRECONDITION", f"sign-in at the identity provider failed: {why}")


def _digest(text: str) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(text.encode()).digest()).decode().rstrip("=")
