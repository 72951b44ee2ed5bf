{{/* The settings that follow from the values, apart from those that only a member with an empty volume reads. */}}
{{- define "quorate.settings" -}}
listen-peer-urls: {{ include "quorate.peerScheme" . }}://0.0.0.0:2380
{{- with .Values.tls.client }}
{{- if .enabled }}
cert-file: /etc/quorate/client-tls/tls.crt
key-file: /etc/quorate/client-tls/tls.key
{{- if .requireCertificate }}
client-cert-auth: true
trusted-ca-file: /etc/quorate/client-tls/ca.crt
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.tls.peer }}
{{- if .enabled }}
peer-cert-file: /etc/quorate/peer-tls/tls.crt
peer-key-file: /etc/quorate/peer-tls/tls.key
peer-client-cert-auth: true
peer-trusted-ca-file: /etc/quorate/peer-tls/ca.crt
{{- with .allowedCommonName }}
peer-cert-allowed-cn: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}
{{- if not .Values.restore.drill }}
{{- with .Values.backup }}
{{- if or .to .existingClaim }}
backup-to: {{ .to | default "/backups" | quote }}
backup-every: {{ .every }}
{{- with .recipients }}
backup-recipient: {{ toJson . }}
{{- end }}
{{- end }}
{{- if .to }}
{{- with .s3.endpoint }}
backup-s3-endpoint: {{ quote . }}
{{- end }}
{{- with .s3.region }}
backup-s3-region: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.settings }}
{{ toYaml . }}
{{- end }}
{{- end -}}
