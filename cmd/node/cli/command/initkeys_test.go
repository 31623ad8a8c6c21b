package command

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestInitProvidesARecoveryKey(t *testing.T) {
	t.Parallel()
	const shared = "MDEyMzQ1Njc4OWFiY2RlZg=="
	sharedFile := operator{t, t.TempDir()}.write("shared.key", shared)
	generated := map[string]bool{}
	for name, c := range map[string]struct {
		file, text string // exists before init runs
		generates  bool
	}{
		"no configuration":  {"other.txt", "", true},
		"package":           {"proxy.yaml", string(configs.ProxyExample), true},
		"empty keys":        {"proxy.yaml", `{gossip: {secret_key: ""}, recovery: {key: ""}}`, true},
		"copied file":       {recoveryKeyFile, shared, false},
		"recovery key":      {"proxy.yaml", "recovery: {key: " + shared + "}", false},
		"upper case":        {"proxy.yaml", "Recovery: {KEY: " + shared + "}", false},
		"recovery key file": {"proxy.yaml", "recovery: {key_file: '" + sharedFile + "'}", false},
		"gossip key":        {"proxy.yaml", "gossip: {secret_key: " + shared + "}", false},
		"gossip key file":   {"proxy.yaml", "gossip: {secret_key_file: '" + sharedFile + "'}", false},
	} {
		dir := t.TempDir()
		operator{t, dir}.write(c.file, c.text)
		var out strings.Builder
		if err := run(t.Context(), []string{"init", "--dir", dir, "sql1"}, &out, &out); err != nil {
			t.Fatal(name, err)
		}
		cfg, err := configs.Load(configs.Sources{Files: []string{filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml")}})
		if err != nil || len(cfg.RecoveryKeys()) != 1 {
			t.Fatalf("%s: want one recovery key; error %v", name, err)
		}
		key := base64.StdEncoding.EncodeToString(cfg.RecoveryKeys()[0])
		if (key != shared) != c.generates || generated[key] || strings.Contains(out.String(), key) {
			t.Errorf("%s: the key is replaced, repeated or printed: %s", name, &out)
		}
		generated[key] = c.generates
		info, err := os.Stat(filepath.Join(dir, recoveryKeyFile))
		if (err == nil) != (c.generates || c.file == recoveryKeyFile) || c.generates && info.Mode() != 0o600 {
			t.Errorf("%s: the key's file is %v, %v", name, info, err)
		}
	}
}
