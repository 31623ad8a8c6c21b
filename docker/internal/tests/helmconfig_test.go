package tests

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

// loadRelease loads the configuration as a release's pod would see it. A temporary
// directory replaces the pod's root, and every mounted Secret holds a certificate.
func loadRelease(t *testing.T, all []manifest) *configs.Config {
	t.Helper()
	root, pod := t.TempDir(), one(t, all, "StatefulSet", "").Spec.Template.Spec
	mounts := map[string]string{}
	for _, m := range pod.Containers[0].Mounts {
		mounts[m.Name] = root + m.MountPath
		if err := os.MkdirAll(mounts[m.Name], 0o700); err != nil {
			t.Fatal(err)
		}
	}
	files := one(t, all, "ConfigMap", "")
	for _, v := range pod.Volumes {
		switch {
		case mounts[v.Name] == "":
			t.Fatalf("the volume %s is not mounted", v.Name)
		case v.Secret != nil:
			writeCertificate(t, mounts[v.Name])
		case v.ConfigMap.Name == files.Metadata.Name:
			for name, text := range files.Data {
				write(t, filepath.Join(mounts[v.Name], name), strings.ReplaceAll(text, `": "/`, `": "`+root+"/"))
			}
		}
	}
	var paths []string
	for _, arg := range pod.Containers[0].Args {
		if filepath.IsAbs(arg) {
			paths = append(paths, root+arg)
		}
	}
	return loadFiles(t, "", paths...)
}

// loadFiles reads configuration files with the secrets of secret.env.example and the additional
// variables in env.
func loadFiles(t *testing.T, env string, files ...string) *configs.Config {
	t.Helper()
	for name := range envExample(t, "kubernetes/secret.env.example") {
		env += name + "=MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=\n"
	}
	cfg, err := configs.Load(configs.Sources{Files: files, EnvFile: tempFile(t, "env", env)})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func writeCertificate(t *testing.T, dir string) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"tls.crt", "global-bundle.pem"} {
		write(t, filepath.Join(dir, name), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})))
	}
	write(t, filepath.Join(dir, "tls.key"), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

// settings returns the value and origin of each key.
func settings(cfg *configs.Config) map[string]configs.Value {
	all := map[string]configs.Value{}
	for _, v := range cfg.ShortValues() {
		all[v.Key] = v
	}
	return all
}

func TestChartConfigurationLoads(t *testing.T) {
	t.Parallel()
	for _, values := range valueSets(t) {
		t.Run(filepath.Base(values), func(t *testing.T) {
			all := renderManifests(t, "sluice", "sluice", "-f", values)
			checkSelectors(t, all)
			cfg, set := loadRelease(t, all), one(t, all, "StatefulSet", "")
			if cfg.Fleet() != (set.Spec.Replicas > 1) || cfg.Limits.Guard || cfg.Limits.StateDir == "" {
				t.Errorf("%d replicas, with Redis at %v and the limits %+v", set.Spec.Replicas, cfg.Redis.Seeds(), cfg.Limits)
			}
			if grace := time.Duration(set.Spec.Template.Spec.Grace) * time.Second; grace < cfg.ShutdownDelay+cfg.ShutdownPatience+cfg.ShutdownTimeout+15*time.Second {
				t.Errorf("a pod is killed after %s, but may drain for %s", grace, cfg.ShutdownDelay+cfg.ShutdownPatience+cfg.ShutdownTimeout)
			}
			if values == full && (cfg.TLS.CertFile == "" || cfg.TLS.Mode != "required" || !cfg.Redis.Cluster || !cfg.Redis.TLS) {
				t.Errorf("tls is %+v, redis is %+v", cfg.TLS, cfg.Redis)
			}
		})
	}
}

// Every key in config has the value that Sluice would read from the same text in a file.
func TestChartKeepsText(t *testing.T) {
	t.Parallel()
	const values = "helm/testdata/awkward.yaml"
	got := loadRelease(t, renderManifests(t, "sluice", "sluice", "-f", values))
	_, text, _ := strings.Cut(string(read(t, values)), "\nconfig:\n")
	want := loadFiles(t, "", tempFile(t, "direct.yaml", text))
	have, compared := settings(got), 0
	for key, v := range settings(want) {
		if strings.Contains(v.From, "direct.yaml") {
			if compared++; have[key].Value != v.Value {
				t.Errorf("%s is %q, want %q", key, have[key].Value, v.Value)
			}
		}
	}
	if compared < 30 || !slices.Equal(got.Buckets[0].Databases, want.Buckets[0].Databases) {
		t.Errorf("compared %d keys; the databases are %q", compared, got.Buckets[0].Databases)
	}
}

// Users edit proxy.yaml and buckets.yaml, so these keep their comments and are not
// generated. They must give the same settings as the chart.
func TestPlainConfigurationMatchesTheChart(t *testing.T) {
	t.Parallel()
	want := loadRelease(t, renderManifests(t, "sluice", "sluice", "-f", plainValues))
	got := settings(loadFiles(t, "SLUICE_LIMITS_STATE_DIR="+want.Limits.StateDir+"\n", "kubernetes/proxy.yaml", "kubernetes/buckets.yaml"))
	if len(got) != len(want.ShortValues()) {
		t.Errorf("docker/kubernetes has %d keys, the chart %d", len(got), len(want.ShortValues()))
	}
	for key, v := range settings(want) {
		if got[key].Value != v.Value {
			t.Errorf("%s is %q in docker/kubernetes, and %q in the chart", key, got[key].Value, v.Value)
		}
	}
}
