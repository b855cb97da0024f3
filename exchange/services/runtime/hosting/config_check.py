"""Check a service process's addresses and certificates, without opening ports or databases."""

from __future__ import annotations

from exchange.client import parse_endpoints
from exchange.config.address import is_loopback
from exchange.config.node_config import check_metrics_listen
from exchange.services.runtime.access import listeners
from exchange.services.runtime.access.certificates import Certificates
from exchange.services.runtime.cluster.connections import client_tls
from exchange.services.runtime.settings import ProcessPlan


def listen_addresses(plan: ProcessPlan, *, running_only: bool = False) -> dict[str, str]:
    """The configured TCP listeners by their settings, of all tables or of the plan's services."""
    settings = plan.settings
    addresses = {"metrics_listen": settings.metrics_listen}
    for service, address in settings.grpc_listen.items():
        if service in plan.services or not running_only:
            addresses[f"grpc_listen.{service}"] = address
    for key in sorted(plan.explicit):
        service, _, name = key.partition(".")
        if name.endswith("listen") and (service in plan.services or not running_only):
            addresses[key] = getattr(getattr(settings, service), name)
    return {key: address for key, address in addresses.items() if address}


def service_problems(plan: ProcessPlan) -> list[str]:
    """What would stop it from starting or raise an alarm at once. Also raises OperatorFault."""
    settings = plan.settings
    try:
        parse_endpoints(settings.endpoints)
    except ValueError as error:
        return [str(error)]
    if settings.metrics_listen:
        check_metrics_listen(settings.metrics_listen, settings.tls)
    for key, address in listen_addresses(plan).items():
        if key in plan.explicit:
            listeners.checked_address(key, address, settings, is_open=False)
    certificates, by_host = Certificates(settings, client_tls(settings.cluster)), {}
    for name, address in settings.grpc_listen.items():
        host, port = listeners.checked_address(
            f"grpc_listen.{name}", address, settings, is_open=False
        )
        if settings.advertise_host or is_loopback(host):  # else the name depends on the machine
            by_host[host] = certificates.grpc_alarm(listeners.advertised(host, port, settings))
    return [text for text in (certificates.alarm(), *by_host.values()) if text]
