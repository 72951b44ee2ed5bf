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
  # On the first start, a majority must start together.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.selector" . | nindent 8 }}
      annotations:
        # Leaves out the list of members and clusterState, so that replacing or adding one member does not restart the others.
        checksum/settings: {{ include "quorate.settings" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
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
            - --config-file=$(QUORATE_CONFIG_FILE)
            - --data-dir=$(QUORATE_DATA_DIR)
            - --name=$(QUORATE_NAME)
            - --initial-advertise-peer-urls=$(QUORATE_INITIAL_ADVERTISE_PEER_URLS)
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
            {{- if .Values.restore.identitySecretName }}
            - { name: identity, mountPath: /etc/quorate/identity, readOnly: true }
            {{- end }}
      {{- end }}
      containers:
        - name: quorate
          {{- include "quorate.container" . | nindent 10 }}
          # A flag, and given even without backups: releases that would ignore the root password do not know it, and refuse to start.
          args: [serve, "--backups-kept={{ if or .Values.backup.to .Values.backup.existingClaim }}{{ int .Values.backup.kept }}{{ else }}24{{ end }}"]
          env:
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
