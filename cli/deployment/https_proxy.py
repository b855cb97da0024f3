"""Caddy on each host of the services: port 443, ACME certificates and health checks."""

from __future__ import annotations

from pathlib import Path

from cli.deployment.deployment_file import Deployment
from cli.deployment.host_parts import STATE, HostPart, folder_files, read_texts, unit_file
from cli.deployment.service_files import WEB_PORT
from cli.local.cluster_files import PKI_DIR
from exchange.config.address import join_address

PROXY = "proxy"

_CADDYFILE = """{{
	admin off
	grace_period 3s
	servers {{
		protocols h1 h2
	}}
}}

{names} {{
	tls {{
		issuer acme {acme_server} {{
			disable_tlsalpn_challenge
		}}
	}}
	reverse_proxy {upstreams} {{
		lb_policy first
		lb_try_duration 4s
		lb_try_interval 100ms
		fail_duration 2s
		health_uri /healthz
		health_interval 1s
		health_timeout 3s
		transport http {{
			versions 1.1
			dial_timeout 1s
			keepalive 30s
			tls_trusted_ca_certs {folder}/ca.pem
		}}
	}}
}}

{plain_names} {{
{challenges}	handle {{
		redir https://{{host}}{{uri}} 308
	}}
}}
"""
_CHALLENGES = """\
	# The ACME server may ask here for another host's challenge. Caddy answers its own first.
	@challenge {{
		path /.well-known/acme-challenge/*
		not header Lockstep-Relay {host}
	}}
	handle @challenge {{
		request_header +Lockstep-Relay {host}
		reverse_proxy {next_host}
	}}
"""


def proxy_part(venue: Path, host: str, deployment: Deployment) -> HostPart:
    """Caddy on one host. It prefers the web service beside it."""
    start = deployment.services.index(host)
    web_hosts = [*deployment.services[start:], *deployment.services[:start]]
    challenges = ""
    if len(web_hosts) > 1:
        challenges = _CHALLENGES.format(host=host, next_host=join_address(web_hosts[1], 80))
    caddyfile = _CADDYFILE.format(
        names=", ".join(deployment.public_names),
        plain_names=", ".join(f"http://{name}" for name in deployment.public_names),
        acme_server=deployment.acme_server,
        upstreams=" ".join(f"https://{join_address(name, WEB_PORT)}" for name in web_hosts),
        folder=f"{STATE}/{PROXY}",
        challenges=challenges,
    )
    texts = read_texts(venue / PKI_DIR, ["ca.pem"])
    files = folder_files(PROXY, "caddy", texts | {"Caddyfile": caddyfile})
    unit = f"lockstep-{PROXY}.service"
    return HostPart(PROXY, unit, "caddy", (unit_file(unit), *files), ("caddy",))
