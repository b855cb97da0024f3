{{- $endpoints := list }}
{{- range $name, $node := .Values.nodes }}
  {{- if ne $node.kind "arbiter" }}
    {{- $endpoints = append $endpoints (printf "%s-%s:7001" $.Release.Name $name) }}
  {{- end }}
{{- end }}
{{- range $name, $group := .Values.services }}
{{- if or (ne $name "kafka") $.Values.kafka.brokers }}
  {{- $host := printf "%s-%s" $.Release.Name $name }}
  {{- $ports := dict }}
  {{- $config := dict
    "endpoints" $endpoints
    "data_dir" "/lockstep/data/services"
    "advertise_host" $host
    "metrics_listen" "0.0.0.0:9100"
    "grpc_listen" (dict)
    "cluster" (dict "ca_file" "/lockstep/keys/ca.pem" "certificate_file" "/lockstep/keys/services.pem" "key_file" "/lockstep/keys/services.key")
    "tls" (dict "certificate_file" "/lockstep/keys/gateway.pem" "key_file" "/lockstep/keys/gateway.key"
      "client_ca_file" "/lockstep/keys/ca.pem" "client_crl_file" "/lockstep/keys/crl.pem") }}
  {{- range $number, $service := $group.run }}
    {{- $table := dict }}
    {{- $_ := set $config $service $table }}
    {{- $_ = set $ports (print "grpc-" $service) (add 7200 $number) }}
    {{- $_ = set $config.grpc_listen $service (printf "0.0.0.0:%d" (add 7200 $number)) }}
    {{- with get (dict "web" 8443 "fix" 9878) $service }}
      {{- $_ = set $ports $service . }}
      {{- $_ = set $table "listen" (printf "0.0.0.0:%d" .) }}
    {{- end }}
    {{- if has $service $.Values.postgresql.services }}
      {{- $_ = set $table "database" $.Values.postgresql.url }}
    {{- else if eq $service "kafka" }}
      {{- $_ = set $table "brokers" $.Values.kafka.brokers }}
    {{- else if and (eq $service "history") $.Values.s3.url }}
      {{- $_ = merge $table (dict "store" (print $.Values.s3.url "/history") "s3_endpoint" $.Values.s3.endpoint) }}
    {{- end }}
  {{- end }}
  {{- include "lockstep.process" (dict "root" $ "name" $name "spec" $group "secret" "services" "ports" $ports
    "command" (concat (list "exchange" "service" "run") $group.run)
    "config" (mergeOverwrite $config (deepCopy $.Values.servicesConfig))) }}
{{- if not $group.storage }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: {{ $host }}}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $host }}}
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
