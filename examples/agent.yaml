# Three agents in Kubernetes; see operations/containers.md in the manual. First create their encryption key:
#
#     gossip keys generate | kubectl create secret generic gossip-key --from-file=key=/dev/stdin
apiVersion: v1
kind: Service
metadata: {name: gossip}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: gossip}
  ports:
    - {name: tcp, port: 7946, protocol: TCP}
    - {name: udp, port: 7946, protocol: UDP}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gossip}
spec:
  replicas: 3
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector: {matchLabels: {app: gossip}}
  template:
    metadata: {labels: {app: gossip}}
    spec:
      containers:
        - name: gossip
          image: YOUR-IMAGE              # with the command gossip, such as that of the Containerfile
          command: [gossip, agent]       # the first process, so that it leaves on SIGTERM
          # A pod that starts isn't ready until three are running. So an update with a mistake halts, and the old pods
          # keep running. The number must be more than twice maxSurge, because maxSurge doesn't count terminating
          # pods, and must not exceed replicas. Don't scale up while an update is unfinished.
          # In a StatefulSet, also set podManagementPolicy: Parallel.
          args: [--pool, "1,min_members=3"]
          env:
            - {name: GOSSIP_SEEDS, value: gossip}
            - {name: GOSSIP_KEY_FILE, value: /run/secrets/gossip/key}
            - {name: GOSSIP_MESSAGE_TEXT, value: never}   # messages may contain secrets
          ports:
            - {containerPort: 7946, protocol: TCP}
            - {containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /readyz, port: 7946}   # once it has joined and loaded the map
          livenessProbe:
            httpGet: {path: /healthz, port: 7946}
            failureThreshold: 5
          volumeMounts:
            - {name: key, mountPath: /run/secrets/gossip, readOnly: true}
            - {name: run, mountPath: /run/gossip}
      volumes:
        - {name: key, secret: {secretName: gossip-key}}
        - {name: run, emptyDir: {medium: Memory}}
