{{- range $shard, $own := include "lockstep.shards" . | fromJson }}
{{- $members := list }}
{{- range $name, $node := $own.nodes }}
  {{- $host := printf "%s-%s%s" $.Release.Name $own.prefix $name }}
  {{- $members = append $members (dict "name" (print $own.prefix $name) "kind" $node.kind "api" (print $host (include "lockstep.domain" $) ":7001") "peer" (print $host ":7101")) }}
{{- end }}
{{- $tier := print $own.prefix "node" }}
{{- range $short, $node := $own.nodes }}
  {{- $name := print $own.prefix $short }}
  {{- $cert := printf "/lockstep/keys/%s.pem" $name }}
  {{- $key := printf "/lockstep/keys/%s.key" $name }}
  {{- $config := dict
    "node_name" $name
    "cluster_id" (print $own.prefix ($.Values.clusterId | default (printf "%s-%s" $.Release.Namespace $.Release.Name)))
    "data_dir" "/lockstep/data/node"
    "listen" "0.0.0.0:7001"
    "link_listen" "0.0.0.0:7301"
    "metrics_listen" "0.0.0.0:9100"
    "tls" (dict "certificate_file" $cert "key_file" $key "client_ca_file" "/lockstep/keys/ca.pem" "client_crl_file" "/lockstep/keys/crl.pem")
    "cluster" (dict "kind" $node.kind "peer_listen" "0.0.0.0:7101" "nodes" $members
      "tls" (dict "cert" $cert "key" $key "ca" "/lockstep/keys/ca.pem" "crl" "/lockstep/keys/crl.pem")) }}
  {{- if and $.Values.edition (not $own.prefix) }}
    {{- $_ := set $config "edition" (toString $.Values.edition) }}
  {{- end }}
  {{- if eq $own.layout "three-copies" }}
    {{- $_ := set $config.cluster "on_single_copy" "pause" }}
  {{- end }}
  {{- with $own.s3 }}
    {{- $_ := set $config "retention" (dict "archive_url" (print . "/archive") "archive_endpoint" $.Values.s3.endpoint) }}
  {{- end }}
  {{- if and $.Values.logPercent $node.storage (ne $node.kind "arbiter") }}
    {{- $_ := merge $config (dict "retention" (dict "bytes" (div (mul (include "lockstep.bytes" $node.storage) $.Values.logPercent) 100))) }}
  {{- end }}
  {{- $ports := dict "grpc" 7001 }}
  {{- if and $.Values.ouch (ne $node.kind "arbiter") }}
    {{- $_ := set $config "ouch" (dict "listen" "0.0.0.0:7201" "strict" true "day_events" true) }}
    {{- $_ = set $ports "ouch" 7201 }}
  {{- end }}
  {{- include "lockstep.process" (dict "root" $ "name" $name "shard" $shard "tier" $tier "spec" $node "secret" $name "ports" $ports
    "restore" (eq $node.kind "arbiter" | ternary list (list "--config"))
    "command" (list "exchange" "serve") "config" (mergeOverwrite $config (deepCopy $own.nodeConfig))) }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $.Release.Name }}-{{ $tier }}s, annotations: {lockstep.exchange/layout: {{ $own.layout }}}}
spec:
  minAvailable: {{ sub (len $own.nodes) 1 }}
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ quote $.Release.Name }}, lockstep.exchange/tier: {{ $tier }}}
{{- end }}
