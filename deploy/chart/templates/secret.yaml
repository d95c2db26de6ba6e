{{- if not .Values.auth.existingSecret }}
{{- $name := include "kvnode.name" . }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kvnode.labels" . | nindent 4 }}
  # The volumes outlive the release, and their cluster keeps its password.
  annotations: { helm.sh/resource-policy: keep }
data:
  {{- range $key, $given := dict "password" .Values.auth.password "cluster-secret" .Values.auth.clusterSecret }}
  {{ $key }}: {{ b64enc $given | default (get $old $key) | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
