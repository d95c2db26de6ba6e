{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $secret := include "kvnode.tlsSecret" . }}
{{- $clients := printf "%s-clients" (include "kvnode.name" .) }}
{{- $inNamespace := printf "%s.%s" $clients .Release.Namespace }}
{{- $names := list (printf "*.%s" (include "kvnode.domain" .)) $clients $inNamespace (printf "%s.svc" $inNamespace) (include "kvnode.clientHost" .) "localhost" }}
{{- with include "kvnode.balancer" . }}
{{- $host := printf "%s.%s" . $.Release.Namespace }}
{{- $names = concat $names (list . $host (printf "%s.svc" $host) (printf "%s.svc.%s" $host $.Values.clusterDomain)) }}
{{- end }}
{{- $names = concat $names .Values.tls.extraNames }}
{{- if .Values.tls.issuerRef -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $secret }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kvnode.labels" . | nindent 4 }}
spec:
  secretName: {{ $secret }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  commonName: {{ $clients }}
  dnsNames: {{ toJson $names }}
  usages: [digital signature, key encipherment, server auth, client auth]
{{- else }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $secret }}
{{- $data := $old.data | default dict }}
{{- $authority := "" }}
{{- /* The authority stays when the names change, so that nodes and clients trust the old certificate and the new one. */}}
{{- if ne (dig "metadata" "annotations" "kvnode/names" "" $old) (join "," $names) }}
{{- if hasKey $data "ca.key" }}
{{- $authority = buildCustomCert (get $data "ca.crt") (get $data "ca.key") }}
{{- else }}
{{- $authority = genCA (printf "authority of %s" (include "kvnode.name" .)) 3650 }}
{{- end }}
{{- $node := genSignedCert $clients nil $names 3650 $authority }}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "ca.key" (b64enc $authority.Key) "tls.crt" (b64enc $node.Cert) "tls.key" (b64enc $node.Key) }}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kvnode.labels" . | nindent 4 }}
  annotations: { kvnode/names: {{ join "," $names | quote }} }
type: kubernetes.io/tls
data: {{ toJson $data }}
{{- end }}
{{- end }}
