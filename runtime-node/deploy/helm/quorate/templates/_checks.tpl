{{/* Refuses values that would give less protection than they seem to ask for. values.schema.json checks names and types. */}}
{{- define "quorate.checks" -}}
{{- $values := .Values -}}
{{- if not $values.image.repository -}}
  {{- fail "image.repository is required: no image is published, so build runtime-node/deploy/Dockerfile and push it to your registry" -}}
{{- end -}}

{{- range $name, $part := dict "tls.client" $values.tls.client "tls.peer" $values.tls.peer "auth" $values.auth -}}
  {{- if and $part.enabled (not $part.secretName) -}}
    {{- fail (printf "%s.secretName is required; to run without this protection, set %s.enabled=false" $name $name) -}}
  {{- end -}}
{{- end -}}
{{- if and $values.tls.client.requireCertificate (not $values.tls.client.enabled) -}}
  {{- fail "tls.client.requireCertificate needs tls.client.enabled" -}}
{{- end -}}
{{- if and $values.tls.peer.allowedCommonName (not $values.tls.peer.enabled) -}}
  {{- fail "tls.peer.allowedCommonName needs tls.peer.enabled" -}}
{{- end -}}

{{- if and $values.backup.to $values.backup.existingClaim -}}
  {{- fail "set only one of backup.to and backup.existingClaim" -}}
{{- end -}}
{{- if and (hasPrefix "s3://" (or $values.backup.to $values.restore.from)) (not (or $values.backup.s3.secretName (include "quorate.serviceAccount" .))) -}}
  {{- fail "backup.s3.secretName is required for a bucket: a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For IRSA, set serviceAccount instead" -}}
{{- end -}}
{{- if and ($values.serviceAccount).annotations (not ($values.serviceAccount).create) -}}
  {{- fail "serviceAccount.annotations needs serviceAccount.create" -}}
{{- end -}}
{{- with $values.restore.from -}}
  {{- if and (hasPrefix "/" .) (not $values.backup.existingClaim) -}}
    {{- fail "restore.from is in /backups, which needs backup.existingClaim" -}}
  {{- end -}}
  {{- if not (regexMatch "\\.snap(\\.age)?$" .) -}}
    {{- fail "restore.from must name one backup (NAME.snap or NAME.snap.age): choose it with quorate snapshot list" -}}
  {{- end -}}
  {{- if and (hasSuffix ".age" .) (not $values.restore.identitySecretName) -}}
    {{- fail "restore.identitySecretName is required for an encrypted backup" -}}
  {{- end -}}
{{- end -}}

{{- $known := regexSplit "\\r?\\n" (.Files.Get "setting-names.txt" | trim) -1 -}}
{{- /* The pods get these as variables or flags, which would override the settings file. */ -}}
{{- $overridden := "^(name|data-dir|join|listen-(client|metrics)-urls|advertise-client-urls|initial-advertise-peer-urls|backups-kept)$" -}}
{{- $derived := "^(initial-.*|join-.*|listen-peer-urls|backup-.*|(peer-)?(cert-file|key-file|client-cert-auth|trusted-ca-file|auto-tls)|peer-cert-allowed-cn|.*-transport-security)$" -}}
{{- range $written, $_ := $values.settings -}}
  {{- $name := include "quorate.settingName" $written -}}
  {{- if or (regexMatch $overridden $name) (regexMatch $derived $written) -}}
    {{- fail (printf "settings.%s cannot be set: the chart derives it from its other values" $written) -}}
  {{- end -}}
  {{- if not (has $name $known) -}}
    {{- fail (printf "settings.%s is not a setting: see docs/reference/configuration.md. If only a newer image has it, use extraEnv" $written) -}}
  {{- end -}}
  {{- if and (ne $name $written) (hasKey $values.settings $name) -}}
    {{- fail (printf "settings.%s is also set with another spelling, perhaps by the chart's defaults: write it as %s" $written $name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
