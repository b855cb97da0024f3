# Build from the repository root: docker build -f deploy/Dockerfile -t lockstep:0.6.0 .
# tests/conformance/test_image.py runs these steps without Docker.

# pg_dump refuses a newer server, and Debian's is older than PostgreSQL 18.
FROM mambaorg/micromamba:2.3.2 AS postgresql
USER root
RUN micromamba create --yes --quiet --prefix /opt/postgresql --override-channels --channel conda-forge postgresql=18

FROM python:3.14-bookworm AS build
COPY . /src
RUN python -m venv /opt/lockstep \
 && /opt/lockstep/bin/pip install --no-cache-dir -c /src/requirements.lock '/src[all]' \
 && /opt/lockstep/bin/python -I -c 'import exchange.engine.native._core, exchange.native._auxiliary, exchange.native._loop'

FROM python:3.14-slim-bookworm
COPY --from=postgresql /opt/postgresql /opt/postgresql
# curl runs the health probes, which need a client certificate. Statements need fonts.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl fonts-noto-cjk fonts-noto-core \
 && rm -r /var/lib/apt/lists \
 && ln -s /opt/postgresql/bin/pg_dump /opt/postgresql/bin/pg_restore /opt/postgresql/bin/psql /usr/local/bin \
 && useradd --uid 10001 lockstep \
 && install -d -o lockstep /lockstep/data
COPY --from=build /opt/lockstep /opt/lockstep
ENV PATH=/opt/lockstep/bin:$PATH LOCKSTEP_LOG_FORMAT=json
USER 10001
CMD ["exchange", "--help"]
