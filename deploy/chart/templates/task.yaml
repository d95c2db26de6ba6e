{{- with (.Values.task).pod }}
{{- $pod := . }}
{{- with $ }}
apiVersion: batch/v1
kind: Job
metadata:
  # The Job has no name, so Helm cannot make it a part of the release. Each later upgrade would run it again.
  generateName: {{ $pod }}-{{ .Values.task.command }}-
  namespace: {{ .Release.Namespace }}
spec:
  # A Job that is forgotten must not act at some later restart of the pod.
  backoffLimit: 0
  activeDeadlineSeconds: 300
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        kvnode/task: {{ $pod }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "kvnode.pod" . | nindent 6 }}
      # Only one machine can mount the volume.
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { statefulset.kubernetes.io/pod-name: {{ $pod }} } }
      restartPolicy: Never
      terminationGracePeriodSeconds: 0
      containers:
        - name: task
          {{- include "kvnode.container" . | nindent 10 }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: {{ .Values.memory | quote }} }
          command:
            - /bin/sh
            - -c
            - |
              # Exit code 75 says that a node holds the volume.
              kvnode "$1"
              code=$?
              [ $code != 75 ] || echo 'waiting until the node ends: delete its pod'
              while [ $code = 75 ]; do
                sleep 0.1
                output=$(kvnode "$1" 2>&1)
                code=$?
              done
              [ -z "${output-}" ] || echo "$output"
              exit $code
            - task
            - {{ .Values.task.command }}
          env:
            - { name: KVNODE_ADVERTISE, value: "{{ $pod }}.{{ include "kvnode.domain" . }}:4920" }
            - name: KVNODE_JOIN
              valueFrom: { configMapKeyRef: { name: {{ regexReplaceAll "-[0-9]+$" $pod "" }}, key: join } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: data-{{ $pod }} } }
        - { name: tmp, emptyDir: {} }
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
{{- end }}
