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

{{/* A key of `settings` as the server reads it: in any letter case, and with underscores for dashes. */}}
{{- define "quorate.settingName" -}}{{ trim . | lower | replace "_" "-" }}{{- end -}}

{{/* Non-empty if `settings` has a value for hide-namespace-metrics. */}}
{{- define "quorate.setsNamespaceMetrics" -}}
{{- range $written, $value := .Values.settings -}}
  {{- $isNull := kindIs "invalid" $value -}}
  {{- if and (eq (include "quorate.settingName" $written) "hide-namespace-metrics") (not $isNull) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* The value of --backups-kept. A flag overrides a variable, so it repeats the one in extraEnv. */}}
{{- define "quorate.backupsKept" -}}
{{- $takesBackups := and (or .Values.backup.to .Values.backup.existingClaim) (not .Values.restore.drill) -}}
{{- $kept := ternary 24 (int .Values.backup.kept) (not $takesBackups) -}}
{{- range .Values.extraEnv -}}
  {{- $hasValue := or .value .valueFrom -}}
  {{- if and (eq .name "QUORATE_BACKUPS_KEPT") $hasValue $takesBackups }}{{ $kept = "$(QUORATE_BACKUPS_KEPT)" }}{{ end -}}
{{- end -}}
{{- $kept -}}
{{- end -}}
