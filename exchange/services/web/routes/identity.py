"""Sign-in, users, API keys, approvals and KYC."""

from __future__ import annotations

from aiohttp import web

from exchange.api.v1 import access_service_pb2 as access
from exchange.api.v1 import identity_service_pb2 as identity
from exchange.api.v1 import policy_service_pb2 as policy
from exchange.api.v1.identity_service_pb2_grpc import KycServiceStub
from exchange.services.runtime import Permission
from exchange.services.web.decoding import read_body
from exchange.services.web.gateway import GATEWAY
from exchange.services.web.http.grpc_routes import expose
from exchange.services.web.http.routing import PREFIX, json_response

expose("GET", "/auth/methods", identity, "GetSignInMethods", service="identity")
expose("POST", "/auth/enrolment", identity, "BeginEnrolment", service="identity")
expose("POST", "/auth/enrol", identity, "Enrol", service="identity")
expose("POST", "/auth/sign-in", identity, "SignIn", service="identity")
expose("POST", "/auth/oidc/begin", identity, "BeginOidc", service="identity")
expose("POST", "/auth/oidc/finish", identity, "FinishOidc", service="identity")
expose("POST", "/auth/oidc/exchange", identity, "ExchangeToken", service="identity")
expose("POST", "/auth/refresh", identity, "RefreshSession", service="identity")
expose("POST", "/auth/sign-out", identity, "SignOut", service="identity")

expose("GET", "/users", access, "ListUsers")
expose("POST", "/users", access, "CreateUser")
expose("PATCH", "/users/{name}", access, "UpdateUser")
expose("POST", "/invitations", access, "InviteUser")
expose("GET", "/api-keys", access, "ListApiKeys")
expose("POST", "/api-keys", access, "CreateApiKey")
expose("POST", "/api-keys/rotate", access, "RotateApiKey")
expose("POST", "/api-keys/revoke", access, "RevokeApiKey")
expose("GET", "/approvals", policy, "ListApprovals", same="id")
expose("POST", "/approvals/{id}", policy, "DecideApproval")

expose("GET", "/kyc/status", identity, "GetKycStatus", service="identity")
expose("POST", "/kyc/profile", identity, "SubmitProfile", service="identity")
expose("POST", "/kyc/erasures", identity, "EraseProfile", service="identity")
expose("GET", "/kyc/reviews", identity, "ListReviews", service="identity")
expose("POST", "/kyc/decisions", identity, "DecideReview", service="identity")
expose("GET", "/kyc/alerts", identity, "ListAmlAlerts", service="identity")
expose("POST", "/kyc/alerts/{id}/close", identity, "CloseAmlAlert", service="identity")


def install(app: web.Application) -> None:
    """Add the provider's callback, whose signature covers the raw body."""
    app.router.add_post(f"{PREFIX}/kyc/callback", _provider_callback)


async def _provider_callback(request: web.Request) -> web.Response:
    call = await request.app[GATEWAY].sign_in("", request.remote or "")
    call.admit(Permission.PUBLIC)
    signed = {
        name: request.headers.get(f"webhook-{name}", "").encode(errors="replace").decode()
        for name in ("id", "timestamp", "signature")
    }
    result = identity.ApplyProviderResultRequest(body=await read_body(request), **signed)
    api = await call.client.service("identity", KycServiceStub)
    return json_response({"status": (await api.ApplyProviderResult(result)).status})
