image: lockstep:0.6.0
# Such as [{name: registry}].
imagePullSecrets: []
# An existing ServiceAccount for all pods, for example one with a role for S3.
serviceAccountName: ""
# Empty selects the cluster's default.
storageClass: ""
# No two nodes share a value of this label. topology.kubernetes.io/zone spreads them over zones.
topologyKey: kubernetes.io/hostname
# The defaults of a new venue. An existing one keeps its edition until `exctl edition set`.
edition: "0.6"
# three-copies: n1, n2 and n3 keep the log, and never acknowledge on one copy. arbiter: n1 and n2 keep it.
# Empty keeps the layout of an existing venue; a new one gets three-copies from edition 0.5.
layout: ""
# Files by Secret, without the release's name. Empty expects the Secrets to exist.
secrets: {}
# A kubernetes.io/tls Secret for web and FIX, such as one from cert-manager.
publicTlsSecret: ""

# `exchange init --kubernetes` turns the next three on.
# Advertise NAME.NAMESPACE.svc, for clients in other namespaces. The certificates must list those names.
fullNames: false
# An upgrade also replaces a service's pod that is not ready.
replaceUnreadyPods: false
# The share of a node's volume beyond which its log moves to the archive; 0 = no limit.
logPercent: 0

# Each node is a StatefulSet and Service named RELEASE-NAME, with its keys in a Secret of that name.
# Every entry here and under `services` also takes nodeSelector and tolerations.
nodes:
  n1: {kind: data, storage: 100Gi, cpu: 2, memory: 4Gi}
  n2: {kind: data, storage: 100Gi, cpu: 2, memory: 4Gi}
  # Under three-copies, this entry replaces the arbiter, and `nodes.n3` overrides it:
  # n3: {kind: data, storage: 100Gi, cpu: 2, memory: 4Gi}
  arbiter: {kind: arbiter, storage: 1Gi, cpu: 200m, memory: 512Mi}
  dr: {kind: dr, storage: 100Gi, cpu: 2, memory: 4Gi}
# Whether the nodes serve OUCH, on port 7201.
ouch: false

# Groups of services, one pod each. With `storage` a group is a StatefulSet; without, it is an
# autoscaled Deployment. `cache: 50Gi` gives each autoscaled copy a volume that outlives its pod.
# With `split` it runs one process per role. Their keys are in the Secret RELEASE-services.
services:
  web: {run: [web], cpu: 1, memory: 1Gi, minReplicas: 2, maxReplicas: 10}
  marketdata: {run: [marketdata], cpu: 1, memory: 1Gi, minReplicas: 2, maxReplicas: 10}
  fix: {run: [fix], cpu: 1, memory: 1Gi, storage: 20Gi}
  orders: {run: [orders], cpu: 1, memory: 2Gi, storage: 200Gi}
  backoffice: {run: [history, identity, funding], split: true, cpu: 1, memory: 4Gi, storage: 200Gi}
  clearing: {run: [clearing], cpu: 1, memory: 2Gi, storage: 100Gi}
  audit: {run: [audit], cpu: 1, memory: 1Gi, storage: 500Gi}
  compliance: {run: [surveillance, reporting], cpu: 1, memory: 4Gi, storage: 100Gi}
  algos: {run: [algos], cpu: 1, memory: 1Gi, storage: 20Gi}
  # Runs only if servicesConfig.consolidator is set.
  consolidator: {run: [consolidator], cpu: 1, memory: 1Gi, storage: 50Gi}
  # Runs only if kafka.brokers is set.
  kafka: {run: [kafka], cpu: 500m, memory: 1Gi, storage: 1Gi}

postgresql:
  # Such as postgresql://lockstep@db/lockstep. Empty keeps SQLite on each group's volume.
  url: ""
  services: [algos, fix, funding, identity, clearing, orders]
kafka:
  brokers: ""
s3:
  # Such as s3://bucket/venue, for history and the log archive. Empty keeps them on the volumes.
  url: ""
  endpoint: ""
# A Secret of environment variables such as PGPASSWORD and AWS_SECRET_ACCESS_KEY.
envSecret: ""

# Merged over the generated node.toml and services.toml; see docs/reference/configuration.md.
nodeConfig:
  retention: {days: 30}
servicesConfig: {}

# NetworkPolicy peers that may connect. The default is this namespace.
networkPolicy:
  clients: [{podSelector: {}}]
  monitoring: [{podSelector: {}}]

# Further shards by name. The nodes above are the home shard, s1. Each shard gets those nodes and the
# services that run once per shard, named RELEASE-SHARD-NAME. An entry may override `layout`, `nodes`,
# `nodeConfig` and `servicesConfig`, as in {s2: {nodes: {n1: {memory: 8Gi}}}}. With `ownCertificate`,
# its services listen with SHARD-gateway.pem and .key from the Secret RELEASE-SHARD-gateway.
shards: {}
perShardServices: [marketdata, history, audit, reporting, kafka, orders]
# Runs the mirror and shards services if there are shards.
mirror: {run: [mirror, shards], cpu: 500m, memory: 1Gi, minReplicas: 2, maxReplicas: 2}

# `exctl venue backup` on a schedule, to an S3 `url` or an existing PersistentVolumeClaim.
backup:
  url: ""
  claim: ""
  schedule: "30 1 * * *"
  # A complete backup deletes those that are older; 0 keeps all.
  keepDays: 0
  cpu: 1
  # It loads each shard's state to find the cut.
  memory: 4Gi
# Fills empty volumes from a backup on S3. `clusterId` must then differ from the original's.
restore:
  url: ""
  toTime: ""
# Empty is NAMESPACE-RELEASE.
clusterId: ""
