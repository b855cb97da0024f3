{{/* The layout of a release that names none. Only a new venue follows the edition. */}}
{{- define "lockstep.defaultLayout" }}
{{- $values := .Values }}
{{- $isOldEdition := has ($values.edition | default "" | toString) (list "" "0.2" "0.3" "0.4") }}
{{- /* Values with fullNames and no layout come from an older `exchange init`. */}}
{{- $isOldVenue := or .Release.IsUpgrade $values.fullNames (hasKey ($values.secrets | default dict) "arbiter") (lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-arbiter")) }}
{{- $hasOwnVoters := ne (get ($values.nodes.arbiter | default dict) "kind") "arbiter" }}
{{- if or $isOldEdition $isOldVenue $hasOwnVoters }}arbiter{{ else }}three-copies{{ end }}
{{- end }}

{{/* Sets `layout` and the nodes of one shard, `own`. Its disruption budget records the layout. */}}
{{- define "lockstep.applyLayout" }}
{{- $own := .own }}
{{- $budget := printf "%s-%snodes" .root.Release.Name $own.prefix }}
{{- $layout := .given | default .fallback }}
{{- with lookup "policy/v1" "PodDisruptionBudget" .root.Release.Namespace $budget }}
  {{- $layout = dig "metadata" "annotations" "lockstep.exchange/layout" "arbiter" . }}
{{- end }}
{{- if and .given (ne .given $layout) }}
  {{- fail (printf "%s have the layout %s, which cannot become %s; docs/reference/cluster-changes.md shows how an arbiter becomes a data node" $budget $layout .given) }}
{{- end }}
{{- $_ := set $own "layout" $layout }}
{{- if eq $layout "three-copies" }}
  {{- $_ = unset $own.nodes "arbiter" }}
  {{- $_ = merge $own.nodes (dict "n3" (dict "kind" "data" "storage" "100Gi" "cpu" 2 "memory" "4Gi")) }}
{{- else if not (get ($own.nodes.n3 | default dict) "kind") }}{{/* sizes meant for another shard */}}
  {{- $_ = unset $own.nodes "n3" }}
{{- end }}
{{- end }}
