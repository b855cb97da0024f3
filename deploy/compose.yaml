# A TLS cluster with its services on one machine. docs/reference/deployment.md creates var/venue.
name: lockstep

x-process: &process
  image: lockstep:0.6.0
  user: ${LOCKSTEP_USER:?set it to UID:GID of the owner of var/venue}
  command: [exchange, serve, --config, /venue/node.toml]
  # From `exchange init --s3`.
  env_file: [{path: ../var/venue/s3.env, required: false}]
  # For `exctl doctor`, which would take each container for a host.
  environment: &host {LOCKSTEP_HOST: "${LOCKSTEP_HOST:-docker-host}"}
  restart: unless-stopped
  stop_grace_period: 60s
  init: true
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  n1: {<<: *process, volumes: ["../var/venue/n1:/venue"]}
  n2: {<<: *process, volumes: ["../var/venue/n2:/venue"]}
  arbiter: {<<: *process, env_file: [], volumes: ["../var/venue/arbiter:/venue"]}
  dr: {<<: *process, volumes: ["../var/venue/dr:/venue"]}
  services:
    <<: *process
    hostname: services
    command: [exchange, service, run, --config, /venue/services.toml]
    volumes: ["../var/venue/services:/venue"]
    ports: ["127.0.0.1:8443:8443", "127.0.0.1:9878:9878"]
    environment:
      <<: *host
      EXCTL_ENDPOINTS: n1:7001,n2:7001,arbiter:7001,dr:7001
      EXCTL_CACERT: /venue/ca.pem
      EXCTL_CERT: /venue/services.pem
      EXCTL_KEY: /venue/services.key
      EXCTL_UNITS: display
