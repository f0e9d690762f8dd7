# A three-node cluster. Set `image` below, and first create the Secrets coterie-key and
# coterie-api-tls, as docs/how-to/kubernetes.md describes.

# This headless Service gives each pod a DNS name, such as coterie-0.coterie.
apiVersion: v1
kind: Service
metadata:
  name: coterie
  labels: {app: coterie}
spec:
  clusterIP: None
  # Nodes must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {app: coterie}
  ports:
    - {name: streams, port: 7400, protocol: TCP}
    - {name: gossip, port: 7400, protocol: UDP}
    - {name: http, port: 8400, protocol: TCP}
---
# Applications connect to https://coterie-api:7420, which leads to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: coterie-api
  labels: {app: coterie}
spec:
  selector: {app: coterie}
  ports:
    - {name: api, port: 7420, targetPort: api, protocol: TCP, appProtocol: https}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coterie
  labels: {app: coterie}
spec:
  maxUnavailable: 1
  # Without a quorum no pod is ready, which would otherwise block every drain.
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
  # The initial members must start together to form the cluster. Updates still replace one pod at a time,
  # but do not wait for an unready pod that they have not reached, so check that all are ready first.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app: coterie}
  template:
    metadata:
      labels: {app: coterie}
    spec:
      # Allows 60 s for preStop and 30 s for a graceful shutdown.
      terminationGracePeriodSeconds: 90
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        # This group lets the node read its Secrets and write to its volume.
        fsGroup: 10001
        # The default policy would make all data accessible to the group at every start.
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
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          args:
            - run
            - --name=$(POD_NAME)
            - --bind=$(POD_IP)
            # The DNS name is stable, so a pod with a new volume replaces the old member immediately.
            - --advertise=$(POD_NAME).coterie
            # The initial members. Leave this list unchanged when you add replicas.
            - --seeds=coterie-0.coterie,coterie-1.coterie,coterie-2.coterie
            - --data=/var/lib/coterie/node
            - --key=/etc/coterie/key/cluster.key
            # All IPv4 and IPv6 addresses: probes use the pod's address, and kubectl port-forward uses loopback.
            - --http=[::]:8400
            - --api=[::]:7420
            - --api-certificate=/etc/coterie/api/tls.crt
            - --api-certificate-key=/etc/coterie/api/tls.key
            # The host names that clients may use. The certificate must contain them as well.
            - --api-names=coterie-api,coterie-api.$(POD_NAMESPACE),coterie-api.$(POD_NAMESPACE).svc
            - --api-names=coterie-api.$(POD_NAMESPACE).svc.cluster.local
            - --api-names=$(POD_NAME).coterie.$(POD_NAMESPACE).svc
          ports:
            - {name: streams, containerPort: 7400, protocol: TCP}
            - {name: gossip, containerPort: 7400, protocol: UDP}
            - {name: api, containerPort: 7420, protocol: TCP}
            - {name: http, containerPort: 8400, protocol: TCP}
          # Allows 10 minutes, because a node reads all its data at startup after it has detected corruption.
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 600
          # Liveness does not depend on the quorum, because a restart would not restore it.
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
          # Waits until this pod can stop without the cluster losing its quorum.
          lifecycle:
            preStop:
              exec:
                command: [coterie, status, --replaceable, --wait, 60s]
          # There is no CPU limit, because a throttled node can lose its locks.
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
            - {name: api-tls, mountPath: /etc/coterie/api, readOnly: true}
      volumes:
        - name: key
          secret:
            secretName: coterie-key
            defaultMode: 0440
        - name: api-tls
          secret:
            secretName: coterie-api-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
