{{/* Refuses an upgrade that removes a setting which routes tenants, as a reload would. New pods
cannot compare their configuration with the previous one. It does nothing in `helm template`. */}}
{{- define "sluice.checkFallbacks" -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-config" (include "sluice.name" .)) }}
  {{- $old := merge (get .data "proxy.yaml" | fromYaml) (get .data "buckets.yaml" | fromYaml) | include "sluice.routing" | fromJson }}
  {{- $new := include "sluice.routing" $.Values.config | fromJson }}
  {{- $lost := list }}
  {{- range $name, $server := $old.databases }}
    {{- if and (not (hasKey $new.databases $name)) $new.fallback (ne $new.fallback $server) }}
      {{- $lost = append $lost (printf "database %s" $name) }}
    {{- end }}
  {{- end }}
  {{- range $old.rules }}
    {{- if and (not (has . $new.rules)) (or $old.several $new.several) }}{{ $lost = append $lost . }}{{ end }}
  {{- end }}
  {{- if and $lost (ne (len $lost) (int $.Values.confirmFallbacks)) }}
    {{- fail (printf "logins could fall back to another server, because these settings are gone:\n- %s\nRestore them, or confirm with --set confirmFallbacks=%d." (chunk 10 $lost | first | join "\n- ") (len $lost)) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* What routes writable logins in a configuration, as JSON. */}}
{{- define "sluice.routing" -}}
{{- $directory := or (dig "directory" "file" "" .) (dig "directory" "query" "" .) }}
{{- $rules := list }}
{{- $lists := true }}
{{- if $directory }}{{ $rules = append $rules (printf "directory by %s" (dig "directory" "key" "database" .)) }}{{ end }}
{{- range .routes }}
  {{- if .bucket }}
    {{- $lists = dig "combine_routes" $directory $ }}
    {{- if not .read_only }}
      {{- $rules = append $rules (pick . "database" "user" "server_name" "app_name" | toJson | lower | printf "route %s") }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $databases := dict }}
{{- $fallback := "" }}
{{- $several := gt (len .buckets) 1 }}
{{- range .buckets }}
  {{- $server := include "sluice.server" . }}
  {{- if or (not $several) (eq (lower .id) (lower ($.default_bucket | default ""))) }}{{ $fallback = $server }}{{ end }}
  {{- if $lists }}
    {{- range printf "%s,%s" (.database | default "") (join "," .databases) | splitList "," | compact }}
      {{- $_ := set $databases (trim . | lower) $server }}
    {{- end }}
  {{- end }}
{{- end }}
{{- dict "rules" $rules "databases" $databases "fallback" $fallback "several" $several | toJson }}
{{- end }}
