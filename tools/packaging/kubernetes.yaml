# Three nodes in Kubernetes (docs/how-to/kubernetes.md). Set `image`, and make the Secret first:
#   coterie key generate cluster.key
#   kubectl create secret generic coterie-key --from-file=cluster.key
#   kubectl apply -f kubernetes.yaml

# Gives each pod its name, as coterie-0.coterie.
apiVersion: v1
kind: Service
metadata:
  name: coterie
  labels: {app: coterie}
spec:
  clusterIP: None
  # No node is ready before it has found the others.
  publishNotReadyAddresses: true
  selector: {app: coterie}
  ports:
    - {name: streams, port: 7400, protocol: TCP}
    - {name: gossip, port: 7400, protocol: UDP}
    - {name: http, port: 8400, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coterie
  labels: {app: coterie}
spec:
  maxUnavailable: 1
  # Without a majority no pod is ready, which would block every drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: coterie}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coterie
  labels: {app: coterie}
spec:
  serviceName: coterie
  replicas: 3
  # The founders wait for each other. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app: coterie}
  template:
    metadata:
      labels: {app: coterie}
    spec:
      # 60 s for preStop, and the rest for the node to end in order.
      terminationGracePeriodSeconds: 90
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        # By this group the node reads the key and writes to its volume.
        fsGroup: 10001
        # Else each start would open all data to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: coterie}
      containers:
        - name: coterie
          image: coterie
          imagePullPolicy: IfNotPresent
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          args:
            - run
            - --name=$(POD_NAME)
            - --bind=$(POD_IP)
            # The name stays when the address changes: a pod with a new volume takes its place at once.
            - --advertise=$(POD_NAME).coterie
            # The founders. The list stays as it is when there are more replicas.
            - --seeds=coterie-0.coterie,coterie-1.coterie,coterie-2.coterie
            - --data=/var/lib/coterie/node
            - --key=/etc/coterie/key/cluster.key
            # All IPv4 and IPv6 addresses: probes use the pod's address, and kubectl port-forward uses loopback.
            - --http=[::]:8400
          ports:
            - {name: streams, containerPort: 7400, protocol: TCP}
            - {name: gossip, containerPort: 7400, protocol: UDP}
            - {name: http, containerPort: 8400, protocol: TCP}
          # After damage a start reads all data: it has 10 min.
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 600
          # It needs no majority: no restart brings that back.
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 3
          # It stops only when the others can do without it.
          lifecycle:
            preStop:
              exec:
                command: [coterie, status, --replaceable, --wait, 60s]
          # No limit of the processor: a node that is held back loses its locks.
          resources:
            requests: {cpu: 100m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/coterie}
            - {name: key, mountPath: /etc/coterie/key, readOnly: true}
      volumes:
        - name: key
          secret:
            secretName: coterie-key
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
