{{- range $name, $files := .Values.secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  # The volumes outlive the release too, and need these keys.
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range $file, $text := $files }}
  {{ quote $file }}: {{ b64enc $text }}
  {{- end }}
{{- end }}
