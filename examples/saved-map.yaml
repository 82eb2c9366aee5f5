# Three agents in Kubernetes whose shared map survives a restart of all pods. See operations/containers.md in the manual.
# First create their encryption key:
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
kind: StatefulSet
metadata: {name: gossip}
spec:
  serviceName: gossip
  replicas: 3
  # With min_hosts, the first pod isn't ready until a second one runs.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: gossip}}
  template:
    metadata: {labels: {app: gossip}}
    spec:
      # fsGroup lets the agent write to its volume.
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001}
      containers:
        - name: gossip
          image: YOUR-IMAGE              # with the command gossip, such as that of the Containerfile
          command: [gossip, agent]       # the first process, so that it leaves and saves on SIGTERM
          # DNS lists only the running pods. With min_hosts=2, one pod with a new or restored volume doesn't become ready by itself.
          args: [--pool, "1,map_size=64MiB,map_file=/var/lib/gossip/pool-1.map,min_hosts=2"]
          env:
            - {name: GOSSIP_SEEDS, value: gossip}
            - {name: GOSSIP_KEY_FILE, value: /run/secrets/gossip/key}
            - {name: GOSSIP_MESSAGE_TEXT, value: never}   # messages may contain secrets
          ports:
            - {containerPort: 7946, protocol: TCP}
            - {containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /readyz, port: 7946}
          livenessProbe:
            httpGet: {path: /healthz, port: 7946}
            failureThreshold: 5
          volumeMounts:
            # Mount the folder, not the file: each save replaces the file.
            - {name: state, mountPath: /var/lib/gossip}
            - {name: key, mountPath: /run/secrets/gossip, readOnly: true}
            - {name: run, mountPath: /run/gossip}
      volumes:
        - {name: key, secret: {secretName: gossip-key, defaultMode: 0440}}
        - {name: run, emptyDir: {medium: Memory}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        # A save needs room for the old file and the new one.
        resources: {requests: {storage: 1Gi}}
