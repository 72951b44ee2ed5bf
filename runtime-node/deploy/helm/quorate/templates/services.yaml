{{- if include "quorate.enabled" .Values -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  {{- if eq (int .Values.replicas) 1 }}
  # A draining member fails /readyz, but running jobs must still commit through it when there is no other.
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
---
# Host names of the members. They are published early, because members need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}-members
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.labels" . | nindent 4 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
{{- end }}
