{{/* A value as inline TOML. Helm's toToml would write whole numbers as floats. */}}
{{- define "lockstep.toml" -}}
{{- $items := list }}
{{- if kindIs "map" . }}
  {{- range $key, $value := . }}
    {{- $items = append $items (printf "%q = %s" $key (include "lockstep.toml" $value)) }}
  {{- end }}
  {{- printf "{%s}" (join ", " $items) }}
{{- else if kindIs "slice" . }}
  {{- range . }}{{ $items = append $items (include "lockstep.toml" .) }}{{ end }}
  {{- printf "[%s]" (join ", " $items) }}
{{- else }}
  {{- toJson . }}
{{- end }}
{{- end }}

{{/* What a process shares with the container that restores its volume. */}}
{{- define "lockstep.container" }}
          env:
            - {name: LOCKSTEP_LOG_FORMAT, value: json}
            - {name: LOCKSTEP_HOST, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          {{- with $.root.Values.envSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          # No CPU limit: throttling would look like a failed node.
          resources:
            requests: {cpu: {{ quote .spec.cpu }}, memory: {{ .spec.memory }}}
            limits: {memory: {{ .spec.memory }}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /lockstep/config}
            - {name: keys, mountPath: /lockstep/keys}
            - {name: data, mountPath: /lockstep/data}
            - {name: tmp, mountPath: /tmp}
            {{- if .gatewaySecret }}
            - {name: gateway, mountPath: /lockstep/gateway}
            {{- end }}
            {{- if .publicTls }}
            - {name: public, mountPath: /lockstep/public}
            {{- end }}
{{- end }}

{{/* ConfigMap, Service, NetworkPolicy and workload of one node or group of services. */}}
{{- define "lockstep.process" }}
{{- $values := .root.Values }}
{{- $name := printf "%s-%s" .root.Release.Name .name }}
{{- $release := dict "app.kubernetes.io/name" "lockstep" "app.kubernetes.io/instance" .root.Release.Name }}
{{- $labels := merge (dict "app.kubernetes.io/component" .name) $release }}
{{- $nodes := merge (dict "lockstep.exchange/tier" .tier) $release }}
{{- $host := print $name (include "lockstep.domain" .root) }}
{{- $volume := .spec.storage | default .spec.cache }}
{{- $probe := list "curl" "--fail" "--silent" "--max-time" "4" "--noproxy" "*" "--resolve" (printf "%s:9100:127.0.0.1" $host) "--cacert" .config.tls.client_ca_file "--cert" .config.tls.certificate_file "--key" .config.tls.key_file }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}}
data:
  config.toml: |
    {{- range $key, $value := .config }}
    {{ $key }} = {{ include "lockstep.toml" $value }}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}, labels: {{ toJson $labels }}}
spec:
  selector: {{ toJson $labels }}
  {{- if or .spec.kind .spec.storage }}
  # Nodes must reach each other to become ready. In a group's only pod, one stalled service must not hide the others.
  publishNotReadyAddresses: true
  {{- end }}
  {{- if not .spec.kind }}
  # Each copy counts a client's rate and connections for itself.
  sessionAffinity: ClientIP
  {{- end }}
  ports:
    - {name: metrics, port: 9100}
    {{- if .spec.kind }}
    - {name: peer, port: 7101}
    - {name: link, port: 7301}
    {{- end }}
    {{- range $key, $port := .ports }}
    - {name: {{ $key }}, port: {{ $port }}}
    {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{ $name }}}
spec:
  podSelector: {matchLabels: {{ toJson $labels }}}
  policyTypes: [Ingress]
  ingress:
    - from: {{ append $values.networkPolicy.clients (dict "podSelector" (dict "matchLabels" $release)) | toJson }}
      ports:
        {{- range .ports }}
        - {port: {{ . }}}
        {{- end }}
    {{- with $values.networkPolicy.monitoring }}
    - {from: {{ toJson . }}, ports: [{port: 9100}]}
    {{- end }}
    {{- if .spec.kind }}
    - {from: [{podSelector: {matchLabels: {{ toJson $nodes }}}}], ports: [{port: 7101}]}
    - {from: [{podSelector: {matchLabels: {{ toJson $release }}}}], ports: [{port: 7301}]}
    {{- end }}
---
apiVersion: apps/v1
kind: {{ if $volume }}StatefulSet{{ else }}Deployment{{ end }}
metadata: {name: {{ $name }}, labels: {{ toJson $labels }}}
spec:
  selector: {matchLabels: {{ toJson $labels }}}
  {{- if .spec.kind }}
  # A Helm upgrade must not restart all nodes at once.
  updateStrategy: {type: OnDelete}
  {{- end }}
  {{- if $volume }}
  {{- $policy := empty $values.replaceUnreadyPods | ternary "OrderedReady" "Parallel" }}
  {{- include "lockstep.checkStatefulSet" (dict "namespace" .root.Release.Namespace "release" .root.Release.Name "name" $name "size" $volume "policy" $policy) }}
  podManagementPolicy: {{ $policy }}
  serviceName: {{ $name }}
  {{- if .spec.storage }}
  replicas: 1
  {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $volume }}}}
        {{- with $values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
  template:
    metadata:
      labels: {{ merge (dict "lockstep.exchange/tier" .tier) $labels | toJson }}
      annotations: {checksum/config: {{ toJson .config | sha256sum | quote }}}
    spec:
      {{- with $values.imagePullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with $values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      nodeSelector: {{ .spec.nodeSelector | default dict | toJson }}
      tolerations: {{ .spec.tolerations | default list | toJson }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          {{- if .spec.kind }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: {{ $values.topologyKey }}, labelSelector: {matchLabels: {{ toJson $nodes }}}}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: {{ $values.topologyKey }}, labelSelector: {matchLabels: {{ toJson $labels }}}}
          {{- end }}
      {{- if and $values.restore.url .restore }}
      {{- $command := list "exctl" "venue" "restore" $values.restore.url "--if-empty" }}
      {{- with $values.s3.endpoint }}{{ $command = concat $command (list "--s3-endpoint" .) }}{{ end }}
      {{- if $values.shards }}{{ $command = concat $command (list "--shard" .shard) }}{{ end }}
      {{- with $values.restore.toTime }}{{ $command = concat $command (list "--to-time" .) }}{{ end }}
      initContainers:
        - name: restore
          image: {{ quote $values.image }}
          command: {{ concat $command .restore (list "/lockstep/config/config.toml") | toJson }}
          {{- include "lockstep.container" . }}
      {{- end }}
      containers:
        - name: lockstep
          image: {{ quote $values.image }}
          command: {{ concat .command (list "--config" "/lockstep/config/config.toml") | toJson }}
          {{- include "lockstep.container" . }}
          ports: [{name: metrics, containerPort: 9100}]
          # Recovery may take 30 minutes, and installing a peer's snapshot 10.
          startupProbe: {tcpSocket: {port: metrics}, periodSeconds: 5, failureThreshold: 360}
          livenessProbe:
            exec: {command: {{ append $probe (printf "https://%s:9100/metrics" $host) | toJson }}}
            timeoutSeconds: 5
            periodSeconds: 30
            failureThreshold: {{ if .spec.kind }}20{{ else }}4{{ end }}
          readinessProbe:
            exec: {command: {{ append $probe (printf "https://%s:9100/healthz" $host) | toJson }}}
            timeoutSeconds: 5
            periodSeconds: 5
      volumes:
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: keys, secret: {secretName: {{ .root.Release.Name }}-{{ .secret }}, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
        {{- with .gatewaySecret }}
        - {name: gateway, secret: {secretName: {{ $.root.Release.Name }}-{{ . }}, defaultMode: 0440}}
        {{- end }}
        {{- with .publicTls }}
        - {name: public, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- if not $volume }}
        - {name: data, emptyDir: {}}
        {{- end }}
{{- end }}
