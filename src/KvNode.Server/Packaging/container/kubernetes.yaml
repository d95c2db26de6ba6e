# Three KvNodes in Kubernetes. Members know each other by name, so a pod may come back with another address. One that has lost its disk
# says which old member to remove, and joins as a new one after that.
# Build the image as the Dockerfile says, and load it into the cluster or put your registry in front of its name below.
#   kubectl create secret generic kvnode --from-literal=password=... --from-literal=cluster-secret=...
#   kubectl apply -f kubernetes.yaml
# Clients connect to kvnode-clients:4920. Every member serves them.
apiVersion: v1
kind: Service
metadata:
  name: kvnode
spec:
  clusterIP: None
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: kvnode }
  ports:
    - { name: redis, port: 4920 }
    - { name: http, port: 7379 }
---
apiVersion: v1
kind: Service
metadata:
  name: kvnode-clients
spec:
  selector: { app: kvnode }
  ports:
    - { name: redis, port: 4920 }
    - { name: http, port: 7379 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvnode
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: kvnode }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvnode
spec:
  serviceName: kvnode
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: kvnode }
  template:
    metadata:
      labels: { app: kvnode }
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 4920
        fsGroup: 4920
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 1
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: kvnode }
      containers:
        - name: kvnode
          image: kvnode:1.2.0
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
          # The first pod begins the cluster when both others wait for one. If it has lost its disk, it finds out that they have a cluster,
          # and joins it.
          command:
            - /bin/bash
            - -c
            - |
              ask() {
                  timeout 3 bash -c 'exec 3<>"/dev/tcp/$0.kvnode/7379" && printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && tail -n 1 <&3' "$1" 2>/dev/null
              }
              member=kvnode-0
              waiting=0
              [ "$POD" != kvnode-0 ] || member=
              until [ -n "$member" ] || [ $waiting = 2 ]; do
                  waiting=0
                  for other in kvnode-1 kvnode-2; do
                      case $(ask $other) in
                          *'in no cluster yet'*) waiting=$((waiting + 1)) ;;
                          ?*) member=$other ;;
                          # A member needs none of them to start.
                          *) [ ! -e "$KVNODE_DATA/identity" ] || member=$other ;;
                      esac
                  done
                  [ -n "$member" ] || [ $waiting = 2 ] || sleep 1
              done
              exec kvnode ${member:+--join $member.kvnode:4920}
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: KVNODE_ADVERTISE, value: "$(POD).kvnode:4920" }
            - name: KVNODE_CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: kvnode, key: cluster-secret } }
            - name: KVNODE_REQUIREPASS
              valueFrom: { secretKeyRef: { name: kvnode, key: password } }
          ports:
            - { name: redis, containerPort: 4920 }
            - { name: http, containerPort: 7379 }
          # A node answers once it has read its log, which may take long after a crash.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            failureThreshold: 1800
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - { name: data, mountPath: /data }
            # For tools that run in the pod, such as "kvnode sync".
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
