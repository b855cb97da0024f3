{{- include "lockstep.completeValues" . }}
{{- with .Values.backup }}
{{- if and .url .claim }}{{ fail "set backup.url or backup.claim, not both" }}{{ end }}
{{- if or .url .claim }}
{{- $home := get (include "lockstep.shards" $ | fromJson) "s1" }}
{{- $access := list "--endpoints" (join "," $home.endpoints) "--timeout" "60" "--cacert" "/lockstep/keys/ca.pem" "--cert" "/lockstep/keys/services.pem" "--key" "/lockstep/keys/services.key" }}
{{- with $.Values.s3.endpoint }}{{ $access = concat $access (list "--s3-endpoint" .) }}{{ end }}
{{- with .keepDays }}{{ $access = concat $access (list "--keep-days" (toString .)) }}{{ end }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: {{ $.Release.Name }}-backup}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      template:
        metadata:
          labels: {app.kubernetes.io/name: lockstep, app.kubernetes.io/instance: {{ quote $.Release.Name }}, app.kubernetes.io/component: backup}
        spec:
          restartPolicy: Never
          {{- with $.Values.imagePullSecrets }}
          imagePullSecrets: {{ toJson . }}
          {{- end }}
          {{- with $.Values.serviceAccountName }}
          serviceAccountName: {{ quote . }}
          {{- end }}
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: backup
              image: {{ quote $.Values.image }}
              command: {{ concat (list "exctl" "venue" "backup" (.url | default "/lockstep/data") "--dated") $access | toJson }}
              {{- with $.Values.envSecret }}
              envFrom: [{secretRef: {name: {{ quote . }}}}]
              {{- end }}
              resources:
                requests: {cpu: {{ quote .cpu }}, memory: {{ .memory }}}
                limits: {memory: {{ .memory }}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts:
                - {name: keys, mountPath: /lockstep/keys}
                - {name: tmp, mountPath: /tmp}
                {{- if .claim }}
                - {name: data, mountPath: /lockstep/data}
                {{- end }}
          volumes:
            - {name: keys, secret: {secretName: {{ $.Release.Name }}-services, defaultMode: 0440}}
            - {name: tmp, emptyDir: {}}
            {{- with .claim }}
            - {name: data, persistentVolumeClaim: {claimName: {{ quote . }}}}
            {{- end }}
{{- end }}
{{- end }}
