{{- /* Values that do not fit together. values.schema.json checks each value by itself. */}}
{{- $name := include "kvnode.name" . }}
{{- if gt (int .Values.shards) 1 }}
{{- range $flag, $needed := dict "cluster-mode" "true" "durability" "high" }}
{{- if ne (dig $flag $needed $.Values.settings | toString) $needed }}
{{- fail (printf "settings.%s: several shards need %s" $flag $needed) }}
{{- end }}
{{- end }}
{{- end }}

{{- $own := list "addr" "balancer-addr" "http" "data" "advertise" "join" "rejoin" "meet" "hold-cluster-level" "requirepass" "cluster-secret" "cluster-secret-file" "tls-cert" "tls-key" "tls-ca" "backup-to" "backup-key-file" }}
{{- if (.Values.zone).enabled }}
{{- $own = append $own "availability-zone" }}
{{- else if (.Values.zone).priorities }}
{{- fail "zone.priorities needs zone.enabled" }}
{{- end }}
{{- range keys .Values.settings }}
{{- if has (lower . | replace "_" "-") $own }}
{{- fail (printf "settings.%s: the chart sets this flag from its other values" .) }}
{{- end }}
{{- end }}
{{- if and (dig "limits" "memory" "" .Values.resources) (not (dig "requests" "memory" "" .Values.resources)) }}
{{- fail "resources.limits.memory needs resources.requests.memory. The value memory sets both" }}
{{- end }}
{{- if hasKey .Values.podLabels "app" }}
{{- fail "podLabels.app: the chart finds its pods by this label" }}
{{- end }}
{{- if hasKey .Values.settings "tls-require-client-cert" }}
{{- fail "settings.tls-require-client-cert: the kubelet's probes have no certificate" }}
{{- end }}

{{- if and .Values.auth.existingSecret (or .Values.auth.password .Values.auth.clusterSecret) }}
{{- fail "auth.existingSecret has the password and the cluster's secret: remove auth.password and auth.clusterSecret" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (or .Values.tls.existingSecret .Values.tls.issuerRef) }}
{{- fail "tls.existingSecret and tls.issuerRef need tls.enabled" }}
{{- end }}
{{- if and .Values.tls.caSecret (not (or .Values.tls.existingSecret .Values.tls.issuerRef)) }}
{{- fail "tls.caSecret needs tls.existingSecret or tls.issuerRef" }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.tls.issuerRef }}
{{- fail "tls.existingSecret and tls.issuerRef each name the certificate: give one of them" }}
{{- end }}

{{- /* The first new pod of a cluster below the minimum level would not start, and the rolling update would hang with one member less. */}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if dig "spec" "replicas" 0 $installed }}
{{- range (first $installed.spec.template.spec.containers).env }}
{{- if and (eq .name "KVNODE_HOLD_CLUSTER_LEVEL") (lt (int .value) 7) }}
{{- fail (printf "the cluster is held at level %s, and this release needs level 7. First upgrade to the chart of 1.6.0 with holdClusterLevel=0" .value) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Fewer pods than volumes, all of them empty, would begin a second cluster. */}}
{{- if and .Release.IsInstall (not .Values.restore.from) }}
{{- $kept := list }}
{{- range until 9 }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}
{{- $kept = append $kept . }}
{{- end }}
{{- end }}
{{- if and $kept (ge (first $kept) (int .Values.members)) }}
{{- fail (printf "the claim data-%s-%d is left of an earlier installation, and no pod would start on its data: raise members, or delete the old claims" $name (first $kept)) }}
{{- end }}
{{- end }}

{{- if .Values.restore.from }}
{{- if gt (int .Values.members) 1 }}
{{- fail "restore.from needs members=1: beside other members, a pod that loses its volume would begin a second cluster" }}
{{- end }}
{{- range $shard := until (int .Values.shards) }}
{{- range until 9 }}
{{- $claim := printf "data-%s-%d" (include "kvnode.shardName" (dict "shard" $shard "Values" $.Values "Release" $.Release)) . }}
{{- if and (or $.Release.IsInstall (gt . 0)) (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim) }}
{{- fail (printf "restore.from needs new volumes: uninstall the release, and delete the claim %s and the others" $claim) }}
{{- end }}
{{- end }}
{{- end }}
{{- if not (or .Values.auth.existingSecret .Values.auth.password (lookup "v1" "Secret" .Release.Namespace $name)) }}
{{- fail "restore.from brings back the old password: give it as auth.password or in auth.existingSecret" }}
{{- end }}
{{- end }}
