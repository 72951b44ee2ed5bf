{{- if and (include "quorate.enabled" .Values) .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "quorate.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "quorate.selector" . | nindent 6 }}
      app.kubernetes.io/component: members
  # The alerts and the dashboard look for the job "quorate".
  jobLabel: app.kubernetes.io/name
  endpoints:
    - port: metrics
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # Otherwise the label "namespace" of Quorate's metrics would be renamed in favour of the Kubernetes namespace.
      honorLabels: true
      # The alerts and the dashboard keep clusters apart by this label.
      relabelings:
        - { action: replace, targetLabel: release, replacement: "{{ .Release.Namespace }}/{{ .Release.Name }}" }
{{- end }}
