# Runs python/service.py or c/service.c in Kubernetes. First create the encryption key:
#
#     gossip keys generate | kubectl create secret generic settings-key --from-file=key=/dev/stdin

# For the seeds. It also lists pods that aren't ready, so that pods which start together find each other.
apiVersion: v1
kind: Service
metadata: {name: settings-members}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: settings}
  ports:
    - {name: tcp, port: 7946, protocol: TCP}
    - {name: udp, port: 7946, protocol: UDP}
---
# For clients. It lists only pods that are ready.
apiVersion: v1
kind: Service
metadata: {name: settings}
spec:
  selector: {app: settings}
  ports:
    - {name: http, port: 80, targetPort: 7946}
---
# This map has no file, so maintenance must not stop all pods at once. saved-map.yaml shows a map with volumes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: settings}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: settings}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: settings}
spec:
  replicas: 3
  # An old pod stops only when its successor is ready.
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector: {matchLabels: {app: settings}}
  template:
    metadata:
      labels: {app: settings}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "7946", prometheus.io/path: /metrics}
    spec:
      # STOP_DELAY, 10 s for requests, 5 s for the leave, and a reserve.
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: settings}}
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001}
      containers:
        - name: settings
          image: YOUR-IMAGE
          # Without a shell, so that the program receives SIGTERM. For C: [/app/service]
          command: [python, /app/service.py]
          # A pod that starts isn't ready until three are running. So an update with a mistake halts, and the old pods
          # keep the map. The number must be more than twice maxSurge, because maxSurge doesn't count terminating
          # pods, and must not exceed replicas. Don't scale up while an update is unfinished.
          # In a StatefulSet, also set podManagementPolicy: Parallel.
          args: [--min-members, "3"]
          env:
            # Unique among the running copies. The default is the host name.
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # The address to listen on and to advertise. The default is every interface.
            - name: NODE_ADDR
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            # For gossip and HTTP.
            - {name: NODE_PORT, value: "7946"}
            # Names or addresses, separated by commas.
            - {name: SEEDS, value: settings-members}
            # A secret is read-only, so update it before a rotation; see operations/key-rotation.md in the manual.
            - {name: KEY_FILE, value: /run/secrets/settings/key}
            # Seconds after which a copy logs why it isn't ready. Without --min-members, a copy that has found no other
            # member by then serves alone.
            - {name: READY_TIMEOUT, value: "30"}
            # Seconds for which a copy keeps serving after SIGTERM, until load balancers have removed it.
            - {name: STOP_DELAY, value: "5"}
          ports:
            - {containerPort: 7946, protocol: TCP}
            - {containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /readyz, port: 7946}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: 7946}
            failureThreshold: 5
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: key, mountPath: /run/secrets/settings, readOnly: true}
      volumes:
        - {name: key, secret: {secretName: settings-key, defaultMode: 0440}}
