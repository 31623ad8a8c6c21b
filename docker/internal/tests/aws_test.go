package tests

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

const awsValues = chart + "/values-aws.yaml"

const awsGuide = "../docs/aws.md"

// loadEC2 loads the settings for EC2, with the files that the manual puts beside them.
func loadEC2(t *testing.T) *configs.Config {
	t.Helper()
	dir := t.TempDir()
	writeCertificate(t, dir)
	file := filepath.Join(dir, "proxy.yaml")
	write(t, file, strings.ReplaceAll(string(read(t, "aws/proxy.yaml")), "/etc/sluice", dir))
	for _, name := range []string{"redis.password", "gossip.key", "recovery.key", "admin.token"} {
		write(t, filepath.Join(dir, name), "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=\n")
	}
	buckets := tempFile(t, "buckets.yaml", fmt.Sprintf(`
admin: {token_file: %[1]s/admin.token}
tls: {cert_file: %[1]s/tls.crt, key_file: %[1]s/tls.key}
buckets: [{id: sql1, host: sql1.example.internal, max_connections: 50}]
`, dir))
	cfg, err := configs.Load(configs.Sources{Files: []string{file, buckets}})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// targetGroupAttributes returns the shipped attributes by key, and as the controller's annotation.
func targetGroupAttributes(t *testing.T) (byKey map[string]string, annotation string) {
	t.Helper()
	byKey = map[string]string{}
	var pairs []string
	for _, a := range decodeAll[[]map[string]string](t, string(read(t, "aws/target-group-attributes.json")))[0] {
		byKey[a["Key"]] = a["Value"]
		pairs = append(pairs, a["Key"]+"="+a["Value"])
	}
	return byKey, strings.Join(pairs, ",")
}

// checkDrainFits fails if a supervisor or the NLB would end a drain early.
func checkDrainFits(t *testing.T, cfg *configs.Config, supervisor int, attribute string) {
	t.Helper()
	attributes, _ := targetGroupAttributes(t)
	balancer, err := strconv.Atoi(attributes[attribute])
	needed := cfg.ShutdownDelay + cfg.ShutdownPatience + cfg.ShutdownTimeout + 10*time.Second
	if err != nil || time.Duration(min(supervisor, balancer))*time.Second < needed {
		t.Errorf("a node may need %s, but its supervisor allows %d s, and %s %d s (%v)", needed, supervisor, attribute, balancer, err)
	}
	for _, event := range []string{"target_health_state.unhealthy", "deregistration_delay"} {
		if key := event + ".connection_termination.enabled"; attributes[key] != "false" {
			t.Errorf("%s must be false", key)
		}
	}
}

func TestEC2Settings(t *testing.T) {
	t.Parallel()
	cfg := loadEC2(t)
	if len(cfg.Warnings) > 0 {
		t.Errorf("warnings: %q", cfg.Warnings)
	}
	if got := cfg.Pool.DeadServerTimeout; got != 40*time.Second {
		t.Errorf("a network outage of %s disconnects open edits", got)
	}
	checkDrainFits(t, cfg, secondsInFile(t, "aws/stop-timeout.conf", `TimeoutStopSec=(\d+)`), "target_health_state.unhealthy.draining_interval_seconds")
	group := decodeAll[object](t, string(read(t, "aws/target-group.json")))[0]
	if group["Port"] != cfg.Proxy.ListenPort || group["HealthCheckPort"] != strconv.Itoa(cfg.Proxy.HealthCheckPort) || group["HealthCheckProtocol"] != "HTTP" {
		t.Errorf("the target group does not match the node's ports: %v", group)
	}
}

// This test uses the values of "Patch the nodes" in docs/aws.md.
func TestDrainOverAWeekendFits(t *testing.T) {
	t.Parallel()
	cfg := loadEC2(t)
	m := regexp.MustCompile("`shutdown_patience` .* to `(\\w+)`").FindSubmatch(read(t, awsGuide))
	if m == nil {
		t.Fatal("the guide does not change shutdown_patience")
	}
	patience, err := time.ParseDuration(string(m[1]))
	if err != nil {
		t.Fatal(err)
	}
	cfg.ShutdownPatience = patience
	checkDrainFits(t, cfg, secondsInFile(t, awsGuide, `TimeoutStopSec=(\d+)`), "target_health_state.unhealthy.draining_interval_seconds")
}

// This test follows steps 2 to 4 of "Install the alerts" in docs/aws.md.
func TestPrometheusAcceptsTheGuidesConfig(t *testing.T) {
	t.Parallel()
	config := tempFile(t, "prometheus.yml", example(t, awsGuide, "global:"))
	write(t, filepath.Join(filepath.Dir(config), "alerts.yml"), string(read(t, "prometheus/alerts.yml")))
	mustRun(t, nil, requireProgram(t, "promtool"), "check", "config", config)
}

// TestRollingRestartBehindAnNLB uses the files for EC2. This test extends its result to EKS.
func TestEKSValuesMatchEC2(t *testing.T) {
	t.Parallel()
	all := renderManifests(t, "sluice", "sluice", "-f", awsValues)
	cfg := loadRelease(t, all)
	checkDrainFits(t, cfg, one(t, all, "StatefulSet", "").Spec.Template.Spec.Grace, "deregistration_delay.timeout_seconds")
	eks := settings(cfg)
	ec2 := settings(loadEC2(t))
	for _, key := range []string{
		"shutdown_delay", "shutdown_timeout", "proxy.pooling", "proxy.keep_port_open", "proxy.queue_timeout",
		"tls.mode", "backend_tls.mode", "redis.tls", "limits.failover_lag",
	} {
		if eks[key].Value != ec2[key].Value || eks[key].Value == "" {
			t.Errorf("%s is %q on EKS, and %q on EC2", key, eks[key].Value, ec2[key].Value)
		}
	}

	group := decodeAll[object](t, string(read(t, "aws/target-group.json")))[0]
	_, attributes := targetGroupAttributes(t)
	annotations := one(t, all, "Service", "sluice").Metadata.Annotations
	for name, want := range map[string]any{
		"scheme":                          "internal",
		"target-group-attributes":         attributes,
		"nlb-target-type":                 group["TargetType"],
		"healthcheck-protocol":            group["HealthCheckProtocol"],
		"healthcheck-port":                group["HealthCheckPort"],
		"healthcheck-path":                group["HealthCheckPath"],
		"healthcheck-interval":            group["HealthCheckIntervalSeconds"],
		"healthcheck-timeout":             group["HealthCheckTimeoutSeconds"],
		"healthcheck-healthy-threshold":   group["HealthyThresholdCount"],
		"healthcheck-unhealthy-threshold": group["UnhealthyThresholdCount"],
	} {
		if got := annotations["service.beta.kubernetes.io/aws-load-balancer-"+name]; got != strings.ToLower(fmt.Sprint(want)) {
			t.Errorf("%s is %q, want %v", name, got, want)
		}
	}
}

// During a preStop hook, the node would not know that it is stopping, and would stay ready.
func TestStoppingPodFailsReadinessFirst(t *testing.T) {
	t.Parallel()
	cfg := loadFiles(t, "SLUICE_LIMITS_STATE_DIR="+t.TempDir()+"\n", "kubernetes/proxy.yaml", "kubernetes/buckets.yaml")
	if cfg.ShutdownDelay != 5*time.Second || strings.Contains(string(read(t, "kubernetes/statefulset.yaml")), "preStop") {
		t.Errorf("shutdown_delay is %s; it must be 5s, without a preStop hook", cfg.ShutdownDelay)
	}
}
