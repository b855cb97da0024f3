{{/* `helm upgrade --reuse-values` keeps an older chart's values.yaml. These are the later keys. */}}
{{- define "lockstep.laterValues" }}
imagePullSecrets: []
serviceAccountName: ""
shards: {}
perShardServices: [marketdata, history, audit, reporting, kafka]
mirror: {run: [mirror, shards], cpu: 500m, memory: 1Gi, minReplicas: 2, maxReplicas: 2}
backup: {url: "", claim: "", schedule: "30 1 * * *", cpu: 1, memory: 4Gi}
restore: {url: "", toTime: ""}
{{- end }}

{{/* Adds what an older release's values lack. It may be called more than once. */}}
{{- define "lockstep.completeValues" }}
{{- $values := .Values }}
{{- if regexMatch "lockstep:0[.][23][.]0$" $values.image }}
  {{- fail (printf "image %s is older than this chart; add --set image=YOUR_IMAGE of release %s" $values.image .Chart.AppVersion) }}
{{- end }}
{{- if not (hasKey $values "perShardServices") }}{{/* those of 0.2.0 */}}
  {{- $running := list }}
  {{- range $values.services }}{{ $running = concat $running (.run | default list) }}{{ end }}
  {{- range $name, $group := dict "orders" (dict "memory" "2Gi" "storage" "200Gi") "consolidator" (dict "memory" "1Gi" "storage" "50Gi") }}
    {{- if not (has $name $running) }}
      {{- $_ := merge $values.services (dict $name (merge $group (dict "run" (list $name) "cpu" 1))) }}
    {{- end }}
  {{- end }}
  {{- range $values.services }}
    {{- if and (has "identity" .run) (not (has "funding" $running)) }}
      {{- $_ := mergeOverwrite . (dict "run" (append .run "funding") "split" true) }}
    {{- end }}
  {{- end }}
  {{- if eq (join " " $values.postgresql.services) "algos fix identity clearing" }}
    {{- $_ := set $values.postgresql "services" (concat $values.postgresql.services (list "funding" "orders")) }}
  {{- end }}
{{- end }}
{{- range $key, $default := include "lockstep.laterValues" . | fromYaml }}
  {{- if not (hasKey $values $key) }}
    {{- $_ := set $values $key $default }}
  {{- else if kindIs "map" $default }}
    {{- $_ := merge (get $values $key) $default }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The database of a further shard's copy of orders; "" for SQLite. It is never inherited, so the
copy keeps its store when home's moves. */}}
{{- define "lockstep.shardOrdersDatabase" }}
{{- $given := dig .shard "servicesConfig" dict .root.Values.shards }}
{{- $own := dig "orders" "database" ($given.database | default "") $given }}
{{- $postgresql := .root.Values.postgresql }}
{{- $shared := has "orders" $postgresql.services | ternary $postgresql.url "" }}
{{- $home := coalesce (dig "orders" "database" "" .home.servicesConfig) $shared .home.servicesConfig.database | default "" }}
{{- if and (hasPrefix "postgres" $own) (eq $own $home) }}
  {{- fail (printf "shard %s has the orders database of the home shard; set shards.%s.servicesConfig.orders.database to one of its own" .shard .shard) }}
{{- end }}
{{- $own }}
{{- end }}

{{/* A Kubernetes quantity in bytes. */}}
{{- define "lockstep.bytes" }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 }}
{{- mulf (trimSuffix $unit (toString .)) (get $factors $unit) | int64 }}
{{- end }}

{{/* What follows a Service's name in the addresses that clients are sent to. */}}
{{- define "lockstep.domain" }}
{{- if .Values.fullNames }}.{{ .Release.Namespace }}.svc{{ end }}
{{- end }}
