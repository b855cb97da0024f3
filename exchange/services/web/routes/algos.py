"""Parent orders, the consolidated book, execution costs and makers' obligations."""

from __future__ import annotations

from exchange.api.v1 import algo_service_pb2
from exchange.services.web.http.grpc_routes import expose

for method, path, rpc in (
    ("POST", "parents", "SubmitParent"),
    ("GET", "parents", "ListParents"),
    ("GET", "parents/{parentId}", "GetParent"),
    ("PATCH", "parents/{parentId}", "AmendParent"),
    ("DELETE", "parents/{parentId}", "CancelParent"),
    ("POST", "parents/{parentId}/pause", "PauseParent"),
    ("POST", "parents/{parentId}/resume", "ResumeParent"),
    ("GET", "book/{symbol}", "GetConsolidatedBook"),
    ("GET", "costs", "GetExecutionCosts"),
    ("POST", "obligations", "DesignateMaker"),
    ("GET", "obligations", "ListMakerObligations"),
):
    expose(method, f"/algos/{path}", algo_service_pb2, rpc, service="algos")
