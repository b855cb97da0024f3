"""Turn the options of `exchange init` into the files of a venue's services and deployment."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from cli.deployment import venue_parts
from cli.deployment.database_cluster import database_url
from cli.deployment.deployment_file import Deployment
from cli.deployment.host_loss import check_database_url
from cli.deployment.installers import write_installers
from cli.deployment.mail_server import MailServer
from cli.deployment.monitoring_files import write_monitoring
from cli.deployment.object_store import ObjectStore
from cli.deployment.service_files import write_services
from cli.deployment.venue_template import write_venue_file
from exchange.config.address import is_loopback
from exchange.config.cluster_config import ClusterNode
from exchange.errors import OperatorFault
from exchange.model.notation.ip_addresses import is_ip_address


@dataclass(frozen=True, kw_only=True)
class ServiceOptions:
    """The options of `exchange init` for the services and what surrounds them.

    Attributes:
        hosts: of the services; none if only nodes are written.
        database: the URL of an existing cluster; "" = SQLite on one host, or else Patroni.
        acme_server: "" = no Caddy.
        template: of the venue file; "" = none.
        edition: that the venue file names; None = the template's.
    """

    hosts: tuple[str, ...]
    public: tuple[str, ...]
    database: str
    acme_server: str
    mail: MailServer | None
    template: str
    s3: ObjectStore | None
    backs_up_to_s3: bool
    edition: str | None = None

    def deployment(self, nodes: Sequence[ClusterNode]) -> Deployment:
        """Raises OperatorFault."""
        if self.database:
            check_database_url(self.database, self.hosts)
        voters = [venue_parts.host_of(node) for node in nodes if node.kind != "dr"]
        runs_patroni = len(self.hosts) > 1 and not self.database
        if runs_patroni and (len(set(voters)) < len(voters) or any(map(is_loopback, voters))):
            raise OperatorFault(
                "services on several hosts need PostgreSQL: give --hosts three machines for it, "
                "or an existing cluster with --database"
            )
        if self.acme_server and (address := next(filter(is_ip_address, self.public), "")):
            raise OperatorFault(f"ACME certifies DNS names, not {address}; give one, or --no-proxy")
        s3 = self.s3 if self.backs_up_to_s3 else None
        try:
            return Deployment(
                services=self.hosts,
                database=tuple(voters) if runs_patroni else (),
                public_names=self.public if self.acme_server else (),
                acme_server=self.acme_server,
                backups=f"{s3.url}/backups" if s3 else "",
                s3_endpoint=s3.endpoint if s3 else "",
            )
        except ValueError as error:
            raise OperatorFault(str(error)) from error

    def write(
        self, venue: Path, nodes: Sequence[ClusterNode], deployment: Deployment, job: str
    ) -> None:
        """Add the files to a directory with the nodes' folders. `job` names it in Prometheus."""
        if self.s3:
            self.s3.write_environment(venue)
        if self.template:
            write_venue_file(venue, self.template, self.edition)
        if self.hosts:
            self._write_services(venue, nodes, deployment)
        write_monitoring(venue, venue_parts.read_nodes(venue), deployment, job)

    def _write_services(
        self, venue: Path, nodes: Sequence[ClusterNode], deployment: Deployment
    ) -> None:
        deployment.save(venue)
        write_services(
            venue,
            nodes,
            self.hosts[0],
            self.public,
            self.s3,
            further_hosts=self.hosts[1:],
            database=database_url(deployment.database) if deployment.database else self.database,
            is_proxied=bool(self.acme_server),
            mail=self.mail,
            template=self.template,
        )
        venue_parts.ensure_certificates(venue, deployment, is_new=True)
        if len(self.hosts) == 1 and not (self.acme_server or self.database):
            write_installers(venue, nodes, self.hosts[0])
