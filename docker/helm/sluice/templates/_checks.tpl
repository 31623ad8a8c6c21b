{{/* Fails with every mistake that values.schema.json cannot express or explain. */}}
{{- define "sluice.checkValues" -}}
{{- $v := .Values }}
{{- $name := include "sluice.name" . }}
{{- $replicas := int $v.replicas }}
{{- $witnesses := int $v.witnesses }}
{{- $errors := list }}

{{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" $name) }}
  {{- $errors = append $errors (printf "the release name gives the object name %q, which must begin with a letter and have at most 52 letters, digits and dashes" $name) }}
{{- end }}
{{- if not $v.image }}
  {{- $errors = append $errors "image is required: build docker/Dockerfile, and push it to your registry" }}
{{- end }}
{{- if not $v.config.buckets }}
  {{- $errors = append $errors "config.buckets is required: list each SQL Server instance with its id, host and max_connections" }}
{{- end }}
{{- $mode := lower (dig "backend_tls" "mode" "" $v.config | toString) }}
{{- if has $mode (list "required" "login") }}
  {{- range $v.config.buckets }}
    {{- if not (or (include "sluice.isSet" (list . "backend_tls.mode")) (regexMatch `(?i)^(localhost|127\.[0-9.]+|::1)(\\|$)` (toString .host))) }}
      {{- $errors = append $errors (printf "config.backend_tls.mode %s would not validate the certificate of bucket %v: use verify-full, or set backend_tls.mode in that bucket" $mode .id) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if include "sluice.hasRedis" . }}
  {{- if not $v.existingSecret }}
    {{- $errors = append $errors "existingSecret is required with Redis: name a Secret that contains SLUICE_GOSSIP_SECRET_KEY" }}
  {{- end }}
  {{- if $v.existingStateClaim }}
    {{- $errors = append $errors "existingStateClaim cannot be used with Redis: a fleet's state directory must not move between machines" }}
  {{- end }}
  {{- if and $replicas (lt $replicas $witnesses) }}
    {{- $errors = append $errors (printf "replicas is %d, but must be 0 or at least witnesses (%d)" $replicas $witnesses) }}
  {{- end }}
{{- else if gt $replicas 1 }}
  {{- $errors = append $errors "config.redis.addr or config.redis.addrs is required unless replicas is 1: without Redis, each node would open max_connections" }}
{{- end }}
{{- $spare := max 1 (div $witnesses 2) }}
{{- if gt (int $v.podDisruptionBudget.maxUnavailable) $spare }}
  {{- $errors = append $errors (printf "podDisruptionBudget.maxUnavailable must be at most %d, so that a majority of the witnesses stays up" $spare) }}
{{- end }}

{{- if ne $v.service.type "LoadBalancer" }}
  {{- range $key := list "loadBalancerSourceRanges" "loadBalancerClass" }}
    {{- if get $v.service $key }}
      {{- $errors = append $errors (printf "service.%s needs service.type LoadBalancer, but the type is %s" $key $v.service.type) }}
    {{- end }}
  {{- end }}
{{- else if not $v.service.loadBalancerSourceRanges }}
  {{- $errors = append $errors "service.loadBalancerSourceRanges is required with type LoadBalancer, which is public by default: list your clients' networks, or 0.0.0.0/0 to admit every address" }}
{{- end }}
{{- if and (eq $v.service.type "ClusterIP") $v.service.externalTrafficPolicy }}
  {{- $errors = append $errors "service.externalTrafficPolicy needs service.type LoadBalancer or NodePort, but the type is ClusterIP" }}
{{- end }}
{{- $ipv4 := `((25[0-5]|2[0-4]\d|1?\d?\d)\.){3}(25[0-5]|2[0-4]\d|1?\d?\d)/(3[0-2]|[12]?\d)` }}
{{- $ipv6 := `[[:xdigit:]]*:[[:xdigit:]:.]+/(12[0-8]|1[01]\d|\d?\d)` }}
{{- range $v.service.loadBalancerSourceRanges }}
  {{- if not (regexMatch (printf "^(%s|%s)$" $ipv4 $ipv6) (trim .)) }}
    {{- $errors = append $errors (printf "service.loadBalancerSourceRanges: %q must be an IP address with a prefix length, such as 10.0.0.0/8" .) }}
  {{- end }}
{{- end }}
{{- if and $v.monitoring.prometheusRule.enabled (not $v.monitoring.podMonitor.enabled) }}
  {{- $errors = append $errors "monitoring.prometheusRule needs monitoring.podMonitor, which adds the labels that the alerts select" }}
{{- end }}
{{- if and $v.monitoring.podMonitor.useMetricsToken (not $v.existingSecret) }}
  {{- $errors = append $errors "monitoring.podMonitor.useMetricsToken needs existingSecret" }}
{{- end }}
{{- if hasKey ($v.podLabels | default dict) "app.kubernetes.io/name" }}
  {{- $errors = append $errors "podLabels must not set app.kubernetes.io/name, which selects the pods" }}
{{- end }}
{{- range $v.extraEnv }}
  {{- if and (hasPrefix "SLUICE_" .name) (not .valueFrom) }}
    {{- $errors = append $errors (printf "extraEnv: %s must use valueFrom; put settings in config, and secrets in a Secret" .name) }}
  {{- end }}
{{- end }}

{{- $fixed := "is fixed by the chart" }}
{{- $refused := dict
  "proxy.instance_id" "is the pod's name"
  "proxy.listen_port" "is fixed by the chart: set service.port"
  "proxy.health_check_port" $fixed
  "proxy.metrics_port" $fixed
  "gossip.advertise_addr" "is the pod's address"
  "gossip.bind_port" $fixed
  "gossip.peer_port" $fixed
  "gossip.join" "is set by the chart to the release's witnesses"
  "limits.witnesses" "is set by the chart: set witnesses to their number"
  "limits.state_dir" $fixed
  "limits.guard" $fixed
  "limits.bootstrap" "must not be set: it would apply to every restart, and could break the limit"
  "shutdown_delay" "is replaced by shutdown.delaySeconds"
  "shutdown_patience" "is replaced by shutdown.patienceSeconds"
  "shutdown_timeout" "is replaced by shutdown.timeoutSeconds" }}
{{- if $v.tls.existingSecret }}
  {{- range list "tls.cert_file" "tls.key_file" }}
    {{- $_ := set $refused . "cannot be used together with tls.existingSecret" }}
  {{- end }}
{{- end }}
{{- range .Files.Get "generated/secret-keys.json" | fromJsonArray }}
  {{- $_ := set $refused . "is a secret, and would be stored in a ConfigMap: use a variable in existingSecret, or its _file key and secretMounts" }}
{{- end }}
{{- range $key, $why := $refused }}
  {{- if include "sluice.isSet" (list $v.config $key) }}
    {{- $errors = append $errors (printf "config.%s %s" $key $why) }}
  {{- end }}
{{- end }}

{{- with $errors }}
  {{- fail (printf "invalid values:\n- %s" (join "\n- " .)) }}
{{- end }}
{{- end }}

{{/* Takes a map and a key such as auth.users[].password. Not empty if the key is set. */}}
{{- define "sluice.isSet" -}}
{{- $path := splitn "." 2 (last .) }}
{{- $name := trimSuffix "[]" $path._0 }}
{{- if hasKey (first .) $name }}
  {{- $value := get (first .) $name }}
  {{- if not $path._1 }}true
  {{- else if kindIs "slice" $value }}
    {{- range $value }}{{ include "sluice.isSet" (list . $path._1) }}{{ end }}
  {{- else }}
    {{- include "sluice.isSet" (list $value $path._1) }}
  {{- end }}
{{- end }}
{{- end }}
