{{- $shards := include "lockstep.shards" . | fromJson }}
{{- range $shard, $own := $shards }}
{{- $groups := merge (empty $.Values.shards | ternary dict (dict "mirror" $.Values.mirror)) $.Values.services }}
{{- range $short, $group := $groups }}
{{- $name := print $own.prefix $short }}
{{- $run := list }}
{{- range $group.run }}
  {{- if or (not $own.prefix) (has . $.Values.perShardServices) }}{{ $run = append $run . }}{{ end }}
{{- end }}
{{- $needs := dict "kafka" $.Values.kafka.brokers "consolidator" $own.servicesConfig.consolidator }}
{{- if and $run (or (not (hasKey $needs $short)) (get $needs $short)) }}
  {{- $restore := list }}
  {{- if $group.storage }}
    {{- range $run }}{{ $restore = concat $restore (list "--only" .) }}{{ end }}
    {{- $restore = concat $restore (list "--keep-databases" "--services") }}
    {{- if or $.Values.backup.url $.Values.backup.claim }}{{ $run = append $run "backup" }}{{ end }}
  {{- end }}
  {{- $host := printf "%s-%s" $.Release.Name $name }}
  {{- $ports := dict }}
  {{- $gateway := dict "secret" "services" "folder" "keys" "name" "gateway" }}
  {{- $gatewaySecret := and $own.ownCertificate (print $shard "-gateway") }}
  {{- with $gatewaySecret }}{{ $gateway = dict "secret" . "folder" "gateway" "name" . }}{{ end }}
  {{- $listener := printf "/lockstep/%s/%s" $gateway.folder $gateway.name }}
  {{- $config := dict
    "endpoints" $own.endpoints
    "data_dir" "/lockstep/data/services"
    "advertise_host" (print $host (include "lockstep.domain" $))
    "metrics_listen" "0.0.0.0:9100"
    "grpc_listen" (dict)
    "companions" false
    "split" ($group.split | default false)
    "cluster" (dict "ca_file" "/lockstep/keys/ca.pem" "certificate_file" "/lockstep/keys/services.pem" "key_file" "/lockstep/keys/services.key")
    "tls" (dict "certificate_file" (print $listener ".pem") "key_file" (print $listener ".key")
      "client_ca_file" "/lockstep/keys/ca.pem" "client_crl_file" "/lockstep/keys/crl.pem") }}
  {{- if not $own.servicesConfig.tls }}
    {{- include "lockstep.checkGatewayName" (dict "root" $ "host" $config.advertise_host "secret" $gateway.secret "file" (print $gateway.name ".pem")) }}
  {{- end }}
  {{- $publicTls := and (or (has "web" $run) (has "fix" $run)) $.Values.publicTlsSecret }}
  {{- if $publicTls }}
    {{- $_ := set $config "public_tls" (dict "certificate_file" "/lockstep/public/tls.crt" "key_file" "/lockstep/public/tls.key") }}
  {{- end }}
  {{- range $number, $service := $run }}
    {{- $table := dict }}
    {{- $_ := set $config $service $table }}
    {{- $_ = set $ports (print "grpc-" $service) (add 7200 $number) }}
    {{- $_ = set $config.grpc_listen $service (printf "0.0.0.0:%d" (add 7200 $number)) }}
    {{- with get (dict "web" 8443 "fix" 9878) $service }}
      {{- $_ = set $ports $service . }}
      {{- $_ = set $table "listen" (printf "0.0.0.0:%d" .) }}
    {{- end }}
    {{- if and (not $own.prefix) (has $service $.Values.postgresql.services) }}
      {{- $_ = set $table "database" $.Values.postgresql.url }}
    {{- else if eq $service "kafka" }}
      {{- $_ = set $table "brokers" $.Values.kafka.brokers }}
      {{- if $own.prefix }}{{ $_ = set $table "prefix" (printf "lockstep.%s." $shard) }}{{ end }}
    {{- else if and (eq $service "history") $own.s3 }}
      {{- $_ = merge $table (dict "store" (print $own.s3 "/history") "s3_endpoint" $.Values.s3.endpoint) }}
    {{- end }}
  {{- end }}
  {{- $config = mergeOverwrite $config (deepCopy $own.servicesConfig) }}
  {{- if and $own.prefix (has "orders" $run) }}
    {{- $_ := set $config.orders "database" (include "lockstep.shardOrdersDatabase" (dict "root" $ "shard" $shard "home" $shards.s1)) }}
  {{- end }}
  {{- include "lockstep.process" (dict "root" $ "name" $name "shard" $shard "tier" "service" "restore" $restore "spec" $group "secret" "services" "ports" $ports "publicTls" $publicTls "gatewaySecret" $gatewaySecret
    "command" (concat (list "exchange" "service" "run") $run)
    "config" $config) }}
{{- if not $group.storage }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: {{ $host }}}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: {{ if $group.cache }}StatefulSet{{ else }}Deployment{{ end }}, name: {{ $host }}}
  minReplicas: {{ $group.minReplicas }}
  maxReplicas: {{ $group.maxReplicas }}
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $host }}}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ quote $.Release.Name }}, app.kubernetes.io/component: {{ $name }}}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
