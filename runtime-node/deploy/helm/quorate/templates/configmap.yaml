{{- $name := include "quorate.name" . }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name . (include "quorate.peerScheme" $) $name . (include "quorate.domain" $)) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  quorate.yaml: |
    initial-cluster: {{ join "," $members }}
    initial-cluster-token: {{ $name }}.{{ .Release.Namespace }}
    initial-cluster-state: {{ .Values.clusterState }}
    {{- include "quorate.settings" . | nindent 4 }}
