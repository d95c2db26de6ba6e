{{- with include "kvnode.monitorSecret" . }}
{{- $old := (lookup "v1" "Secret" $.Release.Namespace .).data | default dict }}
---
# The hook creates this user, who may only run INFO.
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "kvnode.labels" $ | nindent 4 }}
data:
  token: {{ get $old "token" | default (printf "kvnode-prometheus:%s" (randAlphaNum 32) | b64enc) | quote }}
{{- end }}
{{- if .Values.prometheus.monitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "kvnode.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{ merge (include "kvnode.labels" . | fromYaml) .Values.prometheus.labels | toJson }}
spec:
  # The alerts expect the job "kvnode".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: kvnode
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
      app.kubernetes.io/component: members
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.prometheus.interval }}
      authorization:
        credentials: { name: {{ .Values.prometheus.tokenSecret | default (include "kvnode.monitorSecret" .) }}, key: token }
      {{- if .Values.tls.enabled }}
      scheme: https
      tlsConfig:
        # Prometheus calls the pods by address, and all have the same certificate.
        serverName: {{ include "kvnode.name" . }}-0.{{ include "kvnode.domain" . }}
        ca: { secret: { name: {{ include "kvnode.caSecret" . }}, key: ca.crt } }
      {{- end }}
{{- end }}
{{- if .Values.prometheus.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "kvnode.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{ merge (include "kvnode.labels" . | fromYaml) .Values.prometheus.labels | toJson }}
spec: {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
