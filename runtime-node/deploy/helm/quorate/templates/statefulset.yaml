{{- if include "quorate.enabled" .Values -}}
{{- include "quorate.checks" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ include "quorate.name" . }}-members
  # No pod becomes ready without a majority, so they must start together.
  podManagementPolicy: Parallel
  {{- if eq (toString .Values.updateStrategy) "OnDelete" }}
  # Kubernetes has added a default `rollingUpdate`, which it refuses together with OnDelete.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  {{- else }}
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "quorate.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        # Leaves out the list of members and clusterState, so that replacing or adding one member does not restart the others.
        checksum/settings: {{ include "quorate.settings" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 30
      {{- with include "quorate.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- $selector := dict "matchLabels" (include "quorate.selector" . | fromYaml) }}
      {{- $sameNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $sameNode | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $sameNode | nindent 16 }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{- toYaml $selector | nindent 12 }}
      {{- if .Values.restore.from }}
      initContainers:
        - name: restore
          {{- include "quorate.container" . | nindent 10 }}
          # This runs at every start of the pod, so it must leave existing data alone.
          command:
            - sh
            - -c
            - |
              if [ -e "$QUORATE_DATA_DIR/identity" ]; then
                echo "Nothing is restored: this volume already has data."
              else
                exec quorate snapshot restore "$@"
              fi
            - restore
          args:
            - {{ .Values.restore.from | replace "$" "$$" | quote }}
            - --if-founder
            - --config-file=$(QUORATE_CONFIG_FILE)
            - --data-dir=$(QUORATE_DATA_DIR)
            - --name=$(QUORATE_NAME)
            - --initial-advertise-peer-urls=$(QUORATE_INITIAL_ADVERTISE_PEER_URLS)
            {{- /* Not `with`, which would skip 0. */}}
            {{- if not (kindIs "invalid" .Values.restore.bumpRevision) }}
            - --bump-revision={{ int64 .Values.restore.bumpRevision }}
            {{- end }}
            {{- if .Values.restore.drill }}
            - --drill
            {{- end }}
            {{- with .Values.backup.s3.endpoint }}
            - {{ printf "--backup-s3-endpoint=%s" . | quote }}
            {{- end }}
            {{- with .Values.backup.s3.region }}
            - {{ printf "--backup-s3-region=%s" . | quote }}
            {{- end }}
            {{- if .Values.restore.identitySecretName }}
            - --identity=/etc/quorate/identity/{{ .Values.restore.identityKey }}
            {{- end }}
          env: {{- include "quorate.env" . | nindent 12 }}
          volumeMounts:
            {{- include "quorate.mounts" . | nindent 12 }}
            {{- if .Values.tls.peer.enabled }}
            - { name: peer-tls, mountPath: /etc/quorate/peer-tls, readOnly: true }
            {{- end }}
            {{- if .Values.restore.identitySecretName }}
            - { name: identity, mountPath: /etc/quorate/identity, readOnly: true }
            {{- end }}
      {{- end }}
      containers:
        - name: quorate
          {{- include "quorate.container" . | nindent 10 }}
          # A flag, and given even without backups: releases that would ignore the root password do not know it, and refuse to start.
          args: [serve, "--backups-kept={{ include "quorate.backupsKept" . }}"]
          env:
            # An empty pod joins the others. The first pod founds the cluster only when all others report that they are empty too.
            # Optional, so that the container can still restart during a rollback to a chart without this key.
            - name: QUORATE_JOIN
              valueFrom: { configMapKeyRef: { name: {{ include "quorate.name" . }}, key: join, optional: true } }
            {{- if .Values.tls.client.enabled }}
            - { name: QUORATE_CACERT, value: /etc/quorate/client-tls/ca.crt }
            {{- end }}
            {{- if .Values.tls.client.requireCertificate }}
            - { name: QUORATE_CERT, value: /etc/quorate/client-tls/tls.crt }
            - { name: QUORATE_KEY, value: /etc/quorate/client-tls/tls.key }
            {{- end }}
            {{- if not (and .Values.auth.enabled .Values.tls.peer.enabled) }}
            # Both protections are on by default, so whoever has turned one off has agreed to that.
            - { name: ALLOW_NONE_AUTHENTICATION, value: "yes" }
            {{- end }}
            {{- include "quorate.env" . | nindent 12 }}
            {{- if .Values.auth.enabled }}
            # The member refuses all clients until it has turned authentication on.
            - name: ETCD_ROOT_PASSWORD_FILE
              value: /etc/quorate/auth/password
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # At the start, the member reads its log or waits to join. A join continues after a restart.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            failureThreshold: 450
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 3
          volumeMounts:
            {{- include "quorate.mounts" . | nindent 12 }}
            {{- range $side, $tls := .Values.tls }}
            {{- if $tls.enabled }}
            - { name: {{ $side }}-tls, mountPath: /etc/quorate/{{ $side }}-tls, readOnly: true }
            {{- end }}
            {{- end }}
            {{- if .Values.auth.enabled }}
            - { name: auth, mountPath: /etc/quorate/auth, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: config
          configMap: { name: {{ include "quorate.name" . }} }
        {{- range $side, $tls := .Values.tls }}
        {{- if $tls.enabled }}
        - name: {{ $side }}-tls
          secret: { secretName: {{ quote $tls.secretName }} }
        {{- end }}
        {{- end }}
        {{- if .Values.auth.enabled }}
        - name: auth
          secret:
            secretName: {{ quote .Values.auth.secretName }}
            items: [{ key: {{ quote .Values.auth.passwordKey }}, path: password }]
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - name: backups
          persistentVolumeClaim: { claimName: {{ quote . }} }
        {{- end }}
        {{- if and .Values.restore.from .Values.restore.identitySecretName }}
        - name: identity
          secret: { secretName: {{ quote .Values.restore.identitySecretName }} }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.persistence.size }} }
{{- end }}
