{{- $name := include "kvnode.name" . }}
{{- $monitor := include "kvnode.monitorSecret" . }}
{{- $after := printf "%spost-upgrade,post-rollback" (ternary "post-install," "" (or (gt (int .Values.shards) 1) (not (empty $monitor)))) }}
{{- range $when, $events := dict "before" "pre-upgrade,pre-rollback" "after" $after }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-members-{{ $when }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kvnode.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # A pod that starts after Helm has given up must remove nobody.
  backoffLimit: 0
  activeDeadlineSeconds: {{ add 120 .Values.hookSeconds }}
  template:
    metadata:
      labels:
        {{- /* The Services of several shards select by the name. */}}
        {{- include "kvnode.labels" . | replace "/name: kvnode" "/name: kvnode-hook" | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "kvnode.pod" . | nindent 6 }}
      {{- with .Values.nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson . }} }
      {{- end }}
      restartPolicy: Never
      containers:
        - name: members
          {{- include "kvnode.container" . | nindent 10 }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          command:
            - /bin/bash
            - -c
            - | {{- .Files.Get "files/members.sh" | nindent 14 }}
              {{- .Files.Get "files/monitor.sh" | nindent 14 }}
              {{- .Files.Get "files/shards.sh" | nindent 14 }}
          env:
            - { name: NAME, value: {{ quote $name }} }
            - { name: DOMAIN, value: {{ include "kvnode.domain" . | quote }} }
            - { name: MEMBERS, value: {{ quote .Values.members }} }
            - { name: MEMBERS_MAX, value: "9" }
            - { name: SHARDS, value: {{ quote .Values.shards }} }
            - { name: ACCEPT, value: {{ join "," .Values.accept | quote }} }
            - { name: REBALANCE, value: {{ quote .Values.rebalance }} }
            - { name: DRAIN, value: {{ quote .Values.drain }} }
            - { name: WHEN, value: {{ $when }} }
            - { name: HOOK_SECONDS, value: {{ quote .Values.hookSeconds }} }
            - { name: KNOWN_HOST, value: kubernetes.default.svc.{{ .Values.clusterDomain }} }
            # Argo CD runs this hook before the first installation too, when there is no Secret yet.
            - name: KVNODE_REQUIREPASS
              valueFrom: { secretKeyRef: { name: {{ include "kvnode.authSecret" . }}, key: password, optional: true } }
            {{- if and $monitor (eq $when "after") }}
            - name: MONITOR_TOKEN
              valueFrom: { secretKeyRef: { name: {{ $monitor }}, key: token } }
            {{- end }}
            {{- include "kvnode.tlsVariables" . | indent 12 }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.tls.enabled }}
            {{- include "kvnode.tlsMounts" . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- if .Values.tls.enabled }}
        {{- include "kvnode.tlsVolumes" (dict "optional" true "Values" .Values "Release" .Release) | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
