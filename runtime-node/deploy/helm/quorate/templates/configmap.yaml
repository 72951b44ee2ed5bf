{{- if include "quorate.enabled" .Values -}}
{{- $name := include "quorate.name" . }}
{{- $members := list }}
{{- $clientUrls := list }}
{{- range until (int .Values.replicas) }}
{{- $clientUrls = append $clientUrls (printf "%s://%s-%d.%s:2379" (include "quorate.clientScheme" $) $name . (include "quorate.domain" $)) }}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name . (include "quorate.peerScheme" $) $name . (include "quorate.domain" $)) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  # Not in the file, which pods with an earlier image also read during an upgrade: they would refuse the setting.
  join: {{ join "," $clientUrls }}
  quorate.yaml: |
    initial-cluster: {{ join "," $members }}
    initial-cluster-token: {{ $name }}.{{ .Release.Namespace }}
    {{- /* With a backup to restore, only the init container founds a cluster, so the result is never an empty store. */}}
    initial-cluster-state: {{ if .Values.restore.from }}existing{{ else }}{{ .Values.clusterState }}{{ end }}
    {{- include "quorate.settings" . | nindent 4 }}
{{- end }}
