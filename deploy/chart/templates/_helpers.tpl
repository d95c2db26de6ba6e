{{/* The name of the StatefulSet and of its headless Service. Longer names add a word to it, and have at most 63 characters. */}}
{{- define "kvnode.name" -}}
{{- $name := ternary .Release.Name (printf "%s-kvnode" .Release.Name) (contains "kvnode" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 48 | trimSuffix "-" -}}
{{- end }}

{{- define "kvnode.domain" -}}
{{ include "kvnode.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvnode.clientHost" -}}
{{ include "kvnode.name" . }}-clients.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/*
The name of the Service for --balancer-addr. It is empty if the nodes would refuse that flag. The values of an older chart lack the key.
*/}}
{{- define "kvnode.balancer" -}}
{{- $variables := dict }}
{{- range $flag, $value := .Values.settings }}
{{- $_ := set $variables (printf "KVNODE_%s" ($flag | upper | replace "-" "_")) (toString $value | lower) }}
{{- end }}
{{- range .Values.extraEnv }}
{{- $_ := set $variables .name (toString .value | lower) }}
{{- end }}
{{- $forwards := eq (dig "KVNODE_FOLLOWER" "forward" $variables) "forward" }}
{{- if and (dig "enabled" true (.Values.balancer | default dict)) $forwards -}}
{{ include "kvnode.name" . }}-balancer
{{- end }}
{{- end }}

{{/* The name of a shard's StatefulSet. This and the next one need "shard" in their context. */}}
{{- define "kvnode.shardName" -}}
{{ include "kvnode.name" . }}{{ if .shard }}-s{{ .shard }}{{ end }}
{{- end }}

{{/* It selects the members of a shard, and no pod of a hook. */}}
{{- define "kvnode.selector" -}}
app: {{ include "kvnode.shardName" . }}
{{- end }}

{{/* It selects the members of all shards. Pods that the chart has taken over have only the label "app" at first. */}}
{{- define "kvnode.serviceSelector" -}}
{{- if gt (int .Values.shards) 1 -}}
app.kubernetes.io/name: kvnode
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- else -}}
app: {{ include "kvnode.name" . }}
{{- end }}
{{- end }}

{{- define "kvnode.labels" -}}
app.kubernetes.io/name: kvnode
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "kvnode.authSecret" -}}
{{ .Values.auth.existingSecret | default (include "kvnode.name" .) }}
{{- end }}

{{/* The Secret of the user that the chart makes for Prometheus. It is empty if the chart makes none. */}}
{{- define "kvnode.monitorSecret" -}}
{{- if and .Values.prometheus.monitor (not .Values.prometheus.tokenSecret) -}}
{{ include "kvnode.name" . }}-prometheus
{{- end }}
{{- end }}

{{- define "kvnode.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "kvnode.name" .)) }}
{{- end }}

{{- define "kvnode.caSecret" -}}
{{ .Values.tls.caSecret | default (include "kvnode.tlsSecret" .) }}
{{- end }}

{{/* A service mesh would guess the protocols from the names, which are the same with TLS. */}}
{{- define "kvnode.ports" -}}
- { name: redis, port: 4920, appProtocol: {{ ternary "tls" "tcp" .Values.tls.enabled }} }
- { name: http, port: 7379, appProtocol: {{ ternary "https" "http" .Values.tls.enabled }} }
{{- end }}

{{/* The fields that the pods of members and of hooks share. */}}
{{- define "kvnode.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- $restricted := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- $context := mergeOverwrite $restricted (.Values.podSecurityContext | default dict) }}
{{- if .Values.openShift }}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}
{{- end }}
securityContext: {{- toYaml $context | nindent 2 }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "kvnode.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
  readOnlyRootFilesystem: true
{{- end }}

{{/* The key of the authority stays out of the pods. It needs "optional" in its context. */}}
{{- define "kvnode.tlsVolumes" -}}
- name: tls
  secret:
    secretName: {{ include "kvnode.tlsSecret" . }}
    defaultMode: 0440
    optional: {{ .optional }}
    items:
      - { key: tls.crt, path: tls.crt }
      - { key: tls.key, path: tls.key }
{{- with .Values.tls.caSecret }}
- name: tls-ca
  secret: { secretName: {{ . }}, defaultMode: 0440, optional: {{ $.optional }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- else }}
      - { key: ca.crt, path: ca.crt }
{{- end }}
{{- end }}

{{- define "kvnode.tlsMounts" -}}
- { name: tls, mountPath: /etc/kvnode/tls, readOnly: true }
{{- if .Values.tls.caSecret }}
- { name: tls-ca, mountPath: /etc/kvnode/tls-ca, readOnly: true }
{{- end }}
{{- end }}

{{- define "kvnode.tlsVariables" -}}
{{- if .Values.tls.enabled }}
- { name: KVNODE_TLS_CERT, value: /etc/kvnode/tls/tls.crt }
- { name: KVNODE_TLS_KEY, value: /etc/kvnode/tls/tls.key }
- { name: KVNODE_TLS_CA, value: /etc/kvnode/{{ empty .Values.tls.caSecret | ternary "tls" "tls-ca" }}/ca.crt }
{{- end }}
{{- end }}

{{/* The variables, mounts and resources of a member. A restore needs the same. */}}
{{- define "kvnode.member" -}}
{{ include "kvnode.container" . }}
{{- $memory := dict "memory" .Values.memory }}
resources: {{- mergeOverwrite (dict "requests" (deepCopy $memory) "limits" (deepCopy $memory)) .Values.resources | toYaml | nindent 2 }}
env:
  - name: POD
    valueFrom: { fieldRef: { fieldPath: metadata.name } }
  - { name: KVNODE_ADDR, value: ":4920" }
  {{- if include "kvnode.balancer" . }}
  - { name: KVNODE_BALANCER_ADDR, value: ":4921" }
  {{- end }}
  - { name: KVNODE_HTTP, value: ":7379" }
  - { name: KVNODE_ADVERTISE, value: "$(POD).{{ include "kvnode.domain" . }}:4920" }
  - name: KVNODE_JOIN
    valueFrom: { configMapKeyRef: { name: {{ include "kvnode.shardName" . }}, key: join } }
  - name: KVNODE_MEET
    valueFrom: { configMapKeyRef: { name: {{ include "kvnode.shardName" . }}, key: meet } }
  - { name: KVNODE_REJOIN, value: "true" }
  {{- if (.Values.zone).enabled }}
  - name: KVNODE_AVAILABILITY_ZONE
    valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
  {{- end }}
  {{- with .Values.holdClusterLevel }}
  - { name: KVNODE_HOLD_CLUSTER_LEVEL, value: {{ quote . }} }
  {{- end }}
  - name: KVNODE_REQUIREPASS
    valueFrom: { secretKeyRef: { name: {{ include "kvnode.authSecret" . }}, key: password } }
  - { name: KVNODE_CLUSTER_SECRET_FILE, value: /etc/kvnode/auth/cluster-secret }
  {{- include "kvnode.tlsVariables" . | indent 2 }}
  {{- range $name, $value := dict "KVNODE_BACKUP_TO" .Values.backup.to "AWS_REGION" .Values.backup.region "AWS_ENDPOINT_URL_S3" .Values.backup.endpoint }}
  {{- if $value }}
  - { name: {{ $name }}, value: {{ quote $value }} }
  {{- end }}
  {{- end }}
  {{- if .Values.backup.keySecret }}
  - { name: KVNODE_BACKUP_KEY_FILE, value: /etc/kvnode/backup/key }
  {{- end }}
  {{- range $flag, $value := merge (ternary (dict "cluster-mode" true) (dict) (gt (int .Values.shards) 1)) .Values.settings }}
  {{- /* A template prints a million as 1e+06, and JSON does not. */}}
  - { name: KVNODE_{{ $flag | upper | replace "-" "_" }}, value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }} }
  {{- end }}
  {{- with .Values.extraEnv }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with .Values.backup.credentialsSecret }}
envFrom:
  - secretRef: { name: {{ . }} }
{{- end }}
volumeMounts:
  - { name: data, mountPath: /data }
  - { name: tmp, mountPath: /tmp }
  - { name: auth, mountPath: /etc/kvnode/auth, readOnly: true }
  {{- if .Values.tls.enabled }}
  {{- include "kvnode.tlsMounts" . | nindent 2 }}
  {{- end }}
  {{- if .Values.backup.keySecret }}
  - { name: backup, mountPath: /etc/kvnode/backup, readOnly: true }
  {{- end }}
  {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}
