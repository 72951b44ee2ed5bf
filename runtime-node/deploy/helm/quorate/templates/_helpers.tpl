{{/* At most 52 characters, because Kubernetes appends a hash to the name of a StatefulSet in a label. */}}
{{- define "quorate.name" -}}
{{- ternary .Release.Name (printf "%s-quorate" .Release.Name) (contains "quorate" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | quote }}
{{- end -}}

{{/* The host name of a member is its pod's name, a dot, and this. */}}
{{- define "quorate.domain" -}}
{{ include "quorate.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "quorate.clientScheme" -}}{{ ternary "https" "http" .Values.tls.client.enabled }}{{- end -}}
{{- define "quorate.peerScheme" -}}{{ ternary "https" "http" .Values.tls.peer.enabled }}{{- end -}}

{{/* What the containers that restore and serve have in common. */}}
{{- define "quorate.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- with .Values.backup.s3.secretName }}
envFrom:
  - secretRef: { name: {{ quote . }} }
{{- end }}
{{- end -}}

{{/* Settings that differ between members, or that the image sets as variables, which take precedence over the settings file. */}}
{{- define "quorate.env" -}}
- name: QUORATE_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: QUORATE_CONFIG_FILE
  value: /etc/quorate/config/quorate.yaml
{{- /* Below the root of the volume, which belongs to root and may contain lost+found. */}}
- name: QUORATE_DATA_DIR
  value: /var/lib/quorate/data
- name: QUORATE_LISTEN_CLIENT_URLS
  value: {{ include "quorate.clientScheme" . }}://0.0.0.0:2379
- name: QUORATE_HIDE_NAMESPACE_METRICS
  value: "true"
- name: QUORATE_LISTEN_METRICS_URLS
  value: http://0.0.0.0:2381
- name: QUORATE_ADVERTISE_CLIENT_URLS
  value: {{ include "quorate.clientScheme" . }}://$(QUORATE_NAME).{{ include "quorate.domain" . }}:2379
- name: QUORATE_INITIAL_ADVERTISE_PEER_URLS
  value: {{ include "quorate.peerScheme" . }}://$(QUORATE_NAME).{{ include "quorate.domain" . }}:2380
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "quorate.mounts" -}}
- { name: data, mountPath: /var/lib/quorate }
- { name: tmp, mountPath: /tmp }
- { name: config, mountPath: /etc/quorate/config, readOnly: true }
{{- if .Values.backup.existingClaim }}
- { name: backups, mountPath: /backups }
{{- end }}
{{- end -}}
