{{/* Stop an upgrade that would leave a broken venue, before it changes anything. */}}

{{- define "lockstep.checkStatefulSet" }}
{{- with lookup "apps/v1" "StatefulSet" .namespace .name }}
  {{- $kubectl := print "kubectl -n " $.namespace }}
  {{- $recreate := printf "%s delete statefulset %s --cascade=orphan" $kubectl $.name }}
  {{- $size := (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
  {{- $has := include "lockstep.bytes" $size | int64 }}
  {{- $wanted := include "lockstep.bytes" $.size | int64 }}
  {{- if gt $has $wanted }}
    {{- fail (printf "the volume of %s has %s, and cannot shrink to %v" $.name $size $.size) }}
  {{- else if lt $has $wanted }}
    {{- $claims := list }}
    {{- range until (max .spec.replicas 1 | int) }}{{ $claims = append $claims (printf "data-%s-%d" $.name .) }}{{ end }}
    {{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $.size))) | toJson }}
    {{- fail (printf "to grow the volume of %s, first run: %s patch pvc %s -p '%s' && %s" $.name $kubectl (join " " $claims) $patch $recreate) }}
  {{- else if ne .spec.podManagementPolicy $.policy }}
    {{- fail (printf "to change replaceUnreadyPods, first run: %s delete statefulset --cascade=orphan -l app.kubernetes.io/instance=%s" $kubectl $.release) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* A certificate holds each DNS name as plain text, after a byte with its length. */}}
{{- define "lockstep.checkGatewayName" }}
{{- $secret := print .root.Release.Name "-" .secret }}
{{- $pem := dig .secret .file "" (.root.Values.secrets | default dict) }}
{{- $pem = $pem | default (lookup "v1" "Secret" .root.Release.Namespace $secret | dig "data" .file "" | b64dec) }}
{{- with regexFind "(?s)CERTIFICATE-----.*?-----END" $pem }}
  {{- $names := . | trimPrefix "CERTIFICATE-----" | trimSuffix "-----END" | nospace | b64dec }}
  {{- $fix := "issue it again as under Upgrading in docs/reference/deployment.md" }}
  {{- $wildcard := print "*" (include "lockstep.domain" $.root) }}
  {{- if and $.root.Values.fullNames (contains $wildcard $names) }}
    {{- fail (printf "%s in Secret %s lists %s, so clients would accept it as a node; %s" $.file $secret $wildcard $fix) }}
  {{- else if not (contains (printf "%c%s" (len $.host) $.host) $names) }}
    {{- fail (printf "%s in Secret %s does not list %s; %s" $.file $secret $.host $fix) }}
  {{- end }}
{{- end }}
{{- end }}
