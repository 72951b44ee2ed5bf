# Three members, each on its own node and volume:
#   kubectl apply -f runtime-node/deploy/kubernetes.yaml
# Build the image with runtime-node/deploy/Dockerfile. Clients in the Kubernetes namespace use the service `quorate`.
# The members start only once you have added certificates and a password: see docs/operations/helm.md, "Without Helm". The Helm chart in
# helm/quorate does that for you.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: { app.kubernetes.io/name: quorate }
spec:
  selector: { app.kubernetes.io/name: quorate }
  ports:
    - { name: client, port: 2379, targetPort: client }
---
# Host names of the members, published before they are ready, since they need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-members
  labels: { app.kubernetes.io/name: quorate }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: quorate }
  ports:
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
  labels: { app.kubernetes.io/name: quorate }
spec:
  # Two of three members must be running, so maintenance of the nodes may stop only one at a time.
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: quorate }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels: { app.kubernetes.io/name: quorate }
spec:
  # To change the number of members, follow docs/operations/cluster.md, "Add a member". Changing this number is not enough.
  replicas: 3
  serviceName: quorate-members
  # On the first start, a majority must start together.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: quorate }
  template:
    metadata:
      labels: { app.kubernetes.io/name: quorate }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2381"
    spec:
      # Otherwise Kubernetes sets QUORATE_PORT and similar variables for the service, which are not settings of the server.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: quorate }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: quorate }
      containers:
        - name: quorate
          image: quorate
          args: [serve]
          # Flags, other variables and a settings file take precedence over a default.
          env:
            - name: QUORATE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: QUORATE_DEFAULT_INITIAL_CLUSTER
              value: quorate-0=http://quorate-0.quorate-members:2380,quorate-1=http://quorate-1.quorate-members:2380,quorate-2=http://quorate-2.quorate-members:2380
            - name: QUORATE_DEFAULT_INITIAL_CLUSTER_TOKEN
              value: quorate
            - name: QUORATE_DEFAULT_LISTEN_PEER_URLS
              value: http://0.0.0.0:2380
            - name: QUORATE_DEFAULT_INITIAL_ADVERTISE_PEER_URLS
              value: http://$(QUORATE_NAME).quorate-members:2380
            - name: QUORATE_DEFAULT_ADVERTISE_CLIENT_URLS
              value: http://$(QUORATE_NAME).quorate-members:2379
            - name: QUORATE_DEFAULT_AUTO_COMPACTION_RETENTION
              value: auto
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # At the start, the member reads its log. The larger the log, the longer this takes.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 3
          # The storage quota depends on the memory limit (docs/operations/deployment.md, "Memory"), so all of it may be used. No CPU limit, since a
          # throttled member misses its heartbeats.
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorate }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
