{{/* Every shard by name as JSON, the home shard included, with its overrides applied. */}}
{{- define "lockstep.shards" -}}
{{- include "lockstep.completeValues" . }}
{{- $shards := dict }}
{{- $layout := include "lockstep.defaultLayout" . }}
{{- range $name := concat (list "s1") (keys .Values.shards) }}
  {{- $isHome := eq $name "s1" }}
  {{- if not (regexMatch "^[a-z0-9]{1,12}$" $name) }}
    {{- fail (printf "shards.%s: a shard's name is 1 to 12 of a-z 0-9" $name) }}
  {{- end }}
  {{- $own := mergeOverwrite (deepCopy (pick $.Values "nodes" "nodeConfig" "servicesConfig")) (deepCopy (get $.Values.shards $name | default dict)) }}
  {{- $_ := set $own "prefix" ($isHome | ternary "" (print $name "-")) }}
  {{- $_ = set $own "s3" (and $.Values.s3.url ($isHome | ternary $.Values.s3.url (print $.Values.s3.url "/" $name))) }}
  {{- $given := $own.layout | default ($isHome | ternary $.Values.layout "") }}
  {{- include "lockstep.applyLayout" (dict "root" $ "own" $own "given" $given "fallback" $layout) }}
  {{- if $isHome }}{{ $layout = $own.layout }}{{ end }}
  {{- $endpoints := list }}
  {{- range $node, $spec := $own.nodes }}
    {{- if ne $spec.kind "arbiter" }}
      {{- $endpoints = append $endpoints (printf "%s-%s%s:7001" $.Release.Name $own.prefix $node) }}
    {{- end }}
  {{- end }}
  {{- $_ = set $own "endpoints" $endpoints }}
  {{- $_ = set $shards $name $own }}
{{- end }}
{{- toJson $shards }}
{{- end }}
