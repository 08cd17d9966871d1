# Weir on Kubernetes: one active host and one standby, on a PostgreSQL ledger.
# Replace the image and the pipeline, and create the Secret `weir`. docs/operate/deploy.md has the steps.
apiVersion: v1
kind: ConfigMap
metadata:
  name: weir
data:
  weir.yaml: |
    ledger: "${file:/run/secrets/weir/ledger-url}"
    admin: { listen: "0.0.0.0:8077", remote: true }
    pipelines:
      orders:
        source: kafka://kafka.example:9092/orders?format=json
        checkpoint: { interval: 10s }
        sinks:
          db:
            plugin: postgres
            config: { url: "${file:/run/secrets/weir/database-url}", table: orders }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: weir
spec:
  replicas: 2
  # An old pod stops only when its replacement is ready to take over.
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: weir }
  template:
    metadata:
      labels: { app: weir }
    spec:
      # On SIGTERM, the host commits the records that it has read.
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      # A standby is of most use on another node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: weir }
      containers:
        - name: weir
          image: registry.example.com/weir
          command: [weir, run, /etc/weir/weir.yaml]
          env:
            - { name: XDG_CACHE_HOME, value: /var/lib/weir/cache }
          ports:
            - { name: admin, containerPort: 8077 }
          # A new pod compiles its plugins before it responds.
          startupProbe:
            httpGet: { path: /live, port: admin }
            periodSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /live, port: admin }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /ready, port: admin }
            timeoutSeconds: 5
          # Enough for one busy pipeline. docs/operate/sizing.md has the figures for more.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { cpu: "2", memory: 1Gi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/weir, readOnly: true }
            - { name: secrets, mountPath: /run/secrets/weir, readOnly: true }
            - { name: cache, mountPath: /var/lib/weir }
      volumes:
        - name: config
          configMap: { name: weir }
        - name: secrets
          secret: { secretName: weir }
        # It holds only compiled plugins. The pipelines' progress is in the ledger.
        - name: cache
          emptyDir: { sizeLimit: 1Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: weir
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: weir }
