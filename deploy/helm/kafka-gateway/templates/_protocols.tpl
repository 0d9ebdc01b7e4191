{{/*
The value that a key has in a pod, from a list of the chart's context, the key, and its value in the configuration.
A variable in env overrides that value. If the variable is in a Secret, the result is "unknown".
*/}}
{{- define "gateway.setting" -}}
{{- $variable := index . 1 | replace "." "__" | replace "-" "_" | upper | print "KAFKA_GATEWAY_" }}
{{- $value := last . }}
{{- range (first .).Values.env }}
  {{- if eq (replace "-" "_" .name) $variable }}
    {{- $value = empty .valueFrom | ternary .value "unknown" }}
  {{- end }}
{{- end }}
{{- $value | default "" }}
{{- end }}

{{/*
Fails if a listener would be open only because its protocol was left out: beside authentication, as the gateway
itself checks, or behind an external Service.
*/}}
{{- define "gateway.checkProtocols" -}}
{{- $config := include "gateway.config" . | fromYaml }}
{{- $listeners := dict }}
{{- if $config.listen }}
  {{- $_ := set $listeners "" $config }}
{{- end }}
{{- range $name, $listener := $config.listeners }}
  {{- $_ := set $listeners (printf "listeners.%s." $name) ($listener | default dict) }}
{{- end }}
{{- $secured := list $ "sasl.users_file" ($config.sasl).users_file | include "gateway.setting" }}
{{- $defaultClientAuth := list $ "tls.client_auth" ($config.tls).client_auth | include "gateway.setting" | default "none" }}
{{- $secure := list $ "tls.certificate" ($config.tls).certificate | include "gateway.setting" | empty | ternary "SASL_PLAINTEXT" "SASL_SSL" }}
{{- $open := list }}
{{- range $section, $listener := $listeners }}
  {{- $protocol := list $ (print $section "protocol") $listener.protocol | include "gateway.setting" | upper }}
  {{- $clientAuth := list $ (print $section "client_auth") $listener.client_auth | include "gateway.setting" | default $defaultClientAuth | lower }}
  {{- if or (hasPrefix "SASL" $protocol) (and (eq $protocol "SSL") (ne $clientAuth "none")) }}
    {{- $secured = true }}
  {{- else if and (not $protocol) (not (regexMatch `(^|/)(127\.|localhost:|\[::1\])` (toString $listener.listen))) }}
    {{- $open = append $open $section }}
  {{- end }}
{{- end }}
{{- range $open }}
  {{- $advice := printf "set config.%sprotocol to %s, or to PLAINTEXT to leave that listener open" . $secure }}
  {{- if $secured }}
    {{- fail (printf "a listener without a protocol needs no password, although authentication is configured; %s" $advice) }}
  {{- else if eq . (printf "listeners.%s." (($.Values.externalService).listener | default "")) }}
    {{- fail (printf "the listener of externalService has no protocol, so outside clients need no password; %s" $advice) }}
  {{- end }}
{{- end }}
{{- end }}
