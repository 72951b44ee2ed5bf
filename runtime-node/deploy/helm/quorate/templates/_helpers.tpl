{{/* Non-empty unless `enabled` is false. Values added since the first release can be missing, after `helm upgrade --reuse-values`. */}}
{{- define "quorate.enabled" -}}{{ if ne (toString (default (dict) .).enabled) "false" }}true{{ end }}{{- end -}}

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

{{/* Empty for the default account of the namespace. */}}
{{- define "quorate.serviceAccount" -}}
{{- with .Values.serviceAccount }}{{ if .name }}{{ .name }}{{ else if .create }}{{ include "quorate.name" $ }}{{ end }}{{ end -}}
{{- end -}}

{{/* What the pods of the members and of the upgrade check have in common. */}}
{{- define "quorate.pod" -}}
# Otherwise Kubernetes sets QUORATE_PORT and similar variables for the service, which are not settings of the server.
enableServiceLinks: false
automountServiceAccountToken: false
{{- $defaults := dict "runAsNonRoot" true "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
securityContext: {{- .Values.podSecurityContext | default $defaults | toYaml | nindent 2 }}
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
{{- end -}}

{{/* The image of every container, and its privileges. */}}
{{- define "quorate.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{- .Values.securityContext | default $defaults | toYaml | nindent 2 }}
{{- end -}}

{{/* What the containers that restore and serve have in common. */}}
{{- define "quorate.container" -}}
{{ include "quorate.image" . }}
resources: {{- toYaml .Values.resources | nindent 2 }}
{{- with .Values.backup.s3.secretName }}
envFrom:
  - secretRef: { name: {{ quote . }} }
{{- end }}
{{- end -}}

{{/* Settings that differ between members, or that earlier images set as variables or refuse in a file. They take precedence over the file. */}}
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
{{- if not (include "quorate.setsNamespaceMetrics" .) }}
- name: QUORATE_HIDE_NAMESPACE_METRICS
  value: "true"
{{- end }}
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
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}
