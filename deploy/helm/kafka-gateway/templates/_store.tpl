{{- define "gateway.claim" -}}
{{ .Values.embedded.existingClaim | default (include "gateway.name" .) }}
{{- end }}

{{/* The beginning of the name of a Job that creates the store. The whole name may have 63 characters. */}}
{{- define "gateway.initPrefix" -}}
{{ include "gateway.name" . | trunc 44 }}-init
{{- end }}

{{/*
A Job cannot be changed, so each attempt gets its own name. Helm counts the attempts in its revision. For a
tool that only renders the chart that is always 1, so the name also has a hash of the pod.
*/}}
{{- define "gateway.initJob" -}}
{{ include "gateway.initPrefix" . }}-{{ .Release.Revision }}-{{ include "gateway.podTemplate" (list . "init") | sha256sum | trunc 8 }}
{{- end }}

{{/* The number of bytes in a quantity such as 1.5Gi. */}}
{{- define "gateway.bytes" -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "K" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- regexFind "[A-Za-z]+$" . | get $units | mulf (regexFind "^[0-9.]+" .) | int64 }}
{{- end }}

{{/*
The UID of the claim, if that is known to have a store: a Job has created one, or a gateway has been ready
on it. The ConfigMap remembers this, because a failed upgrade can remove both signs.
*/}}
{{- define "gateway.claimWithStore" -}}
{{- $name := include "gateway.name" . }}
{{- $namespace := .Release.Namespace }}
{{- /* The StatefulSet, the Jobs of earlier charts, and those of this one. */}}
{{- $ours := printf "^(%s(-init-[0-9]+)?|%s-[0-9]+-[0-9a-f]{8})$" $name (include "gateway.initPrefix" .) }}
{{- with $claim := (lookup "v1" "PersistentVolumeClaim" $namespace (include "gateway.claim" .)).metadata }}
  {{- $known := lookup "v1" "ConfigMap" $namespace $name | dig "metadata" "annotations" "kafka-gateway/claim-with-store" "" | eq $claim.uid }}
  {{- range append ((lookup "batch/v1" "Job" $namespace "").items | default list) (lookup "apps/v1" "StatefulSet" $namespace $name) }}
    {{- if and (or (.status).succeeded (.status).readyReplicas) (regexMatch $ours .metadata.name) }}
      {{- $current := or .status.readyReplicas (ge (toString .status.completionTime) $claim.creationTimestamp) }}
      {{- range .spec.template.spec.volumes }}
        {{- $known = or $known (and $current (eq (toString (.persistentVolumeClaim).claimName) $claim.name)) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if $known }}{{ $claim.uid }}{{ end }}
{{- end }}
{{- end }}

{{/*
Not empty if the release runs "storage init" instead of a gateway. Nothing else overrides
storage.must_exist, and the value cannot be left on by mistake, because no gateway serves with it.
An installation that may be a first one must say which it wants. A tool that only renders the chart
sees no claim, so its users must always say so.
*/}}
{{- define "gateway.createStore" -}}
{{- if include "gateway.embedded" . }}
  {{- $mustExist := (include "gateway.config" . | fromYaml).storage.must_exist | toString | lower | eq "true" }}
  {{- $undecided := and $mustExist .Release.IsInstall (kindIs "invalid" .Values.embedded.createStore) }}
  {{- if and $undecided (not .Values.embedded.existingClaim) (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (include "gateway.claim" .))) }}
    {{- fail "with config.storage.must_exist, the gateway creates no store: set embedded.createStore to true to start a new, empty cluster, or to false if the claim has a store" }}
  {{- end }}
  {{- if and .Values.embedded.createStore (include "gateway.claimWithStore" .) }}
    {{- fail "the claim already has a store: add --set embedded.createStore=false; --reuse-values takes the values of the last revision that succeeded" }}
  {{- end }}
  {{- if .Values.embedded.createStore }}true{{ end }}
{{- end }}
{{- end }}

{{/*
Refuses an upgrade that would move the gateway from its claim to one that does not exist. The pod that checks
an upgrade cannot find this, because it mounts no claim.
*/}}
{{- define "gateway.checkClaim" -}}
{{- $claim := include "gateway.claim" . }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- $labels := .metadata.labels | default dict }}
    {{- $ours := list $.Chart.Name $.Values.nameOverride | compact | has (get $labels "app.kubernetes.io/name") }}
    {{- if and $ours (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
      {{- range .spec.template.spec.volumes }}
        {{- $current := and (eq .name "data") (.persistentVolumeClaim).claimName }}
        {{- if and $current (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $current) }}
          {{- fail (printf "the gateway would leave the claim %s for %s, which does not exist: correct embedded.existingClaim, nameOverride or fullnameOverride, or set checkBeforeUpgrade=false if you mean that" $current $claim) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
