# Build from the repository root: docker build -f deploy/Dockerfile -t lockstep:0.4.0 .
FROM python:3.11-bookworm AS build
COPY . /src
RUN python -m venv /opt/lockstep \
 && /opt/lockstep/bin/pip install --no-cache-dir -c /src/requirements.lock '/src[all]' \
 && /opt/lockstep/bin/python -I -c 'import exchange.engine.native._core, exchange.native._auxiliary, exchange.native._loop'

FROM python:3.11-slim-bookworm
# curl runs the health probes, which need a client certificate. Statements need fonts.
# pg_dump refuses a newer server, so it comes from PostgreSQL's own repository.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl fonts-noto-cjk fonts-noto-core gnupg postgresql-common \
 && /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y \
 && apt-get install -y --no-install-recommends postgresql-client \
 && rm -r /var/lib/apt/lists \
 && useradd --uid 10001 lockstep \
 && install -d -o lockstep /lockstep/data
COPY --from=build /opt/lockstep /opt/lockstep
ENV PATH=/opt/lockstep/bin:$PATH LOCKSTEP_LOG_FORMAT=json
USER 10001
CMD ["exchange", "--help"]
