# It gives each pod its name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvnode.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kvnode.labels" . | nindent 4 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "kvnode.serviceSelector" . | nindent 4 }}
  ports:
    - { name: redis, port: 4920 }
    - { name: http, port: 7379 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvnode.name" . }}-clients
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kvnode.labels" . | nindent 4 }}
    app.kubernetes.io/component: clients
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "kvnode.serviceSelector" . | nindent 4 }}
  ports:
    - { name: redis, port: 4920 }
    - { name: http, port: 7379 }
