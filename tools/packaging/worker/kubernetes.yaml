# An example application (docs/how-to/kubernetes.md). Set `image` below, and first create the
# ConfigMap coterie-ca and the Secret shop-token.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-worker
  labels: {app: mail-worker}
spec:
  replicas: 2
  selector:
    matchLabels: {app: mail-worker}
  template:
    metadata:
      labels: {app: mail-worker}
    spec:
      # Allow more time than the slowest entry takes.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10002
        runAsGroup: 10002
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: worker
          image: mail-worker
          imagePullPolicy: IfNotPresent
          env:
            # From another namespace, use https://coterie-api.NAMESPACE.svc:7420.
            - {name: COTERIE_API, value: "https://coterie-api:7420"}
            - {name: COTERIE_CA, value: /etc/coterie/ca/ca.pem}
            - name: COTERIE_TOKEN
              valueFrom:
                secretKeyRef: {name: shop-token, key: token}
            - {name: COTERIE_APP, value: shop.mail-worker}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 128Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: ca, mountPath: /etc/coterie/ca, readOnly: true}
      volumes:
        - name: ca
          configMap: {name: coterie-ca}
