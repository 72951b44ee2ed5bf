{{- if and (include "quorate.enabled" .Values) (include "quorate.enabled" .Values.upgradeCheck) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorate.name" . }}-check
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      # Another name than the members have, so that the Services and the disruption budget do not select this pod.
      {{- $labels := dict "app.kubernetes.io/name" "quorate-check" "app.kubernetes.io/instance" .Release.Name }}
      labels: {{- merge $labels (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "quorate.pod" . | nindent 6 }}
      containers:
        - name: check
          {{- include "quorate.image" . | nindent 10 }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { cpu: 500m, memory: 128Mi }
          command:
            - node
            - --input-type=module
            - --eval
            - | {{- .Files.Get "upgrade-check.js" | trim | nindent 14 }}
          args:
            - {{ int .Values.replicas | quote }}
            {{- /* The maximum of `replicas` in values.schema.json. */}}
            {{- range until 9 }}
            - http://{{ include "quorate.name" $ }}-{{ . }}.{{ include "quorate.domain" $ }}:2381
            {{- end }}
{{- end }}
