package command

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestConfiguredFiles(t *testing.T) {
	cfg := configs.Defaults()
	cfg.TLS.CertFile, cfg.Directory.File = "a.pfx", "b.csv"
	cfg.Buckets = []configs.Bucket{{PasswordFile: "c", BackendTLS: &configs.BackendTLS{CAFile: "d"}}, {}}
	if all, secrets := configuredFiles(cfg); !slices.Equal(all, []string{"a.pfx", "b.csv", "c", "d"}) || !slices.Equal(secrets, []string{"a.pfx", "c"}) {
		t.Errorf("files %v, secrets %v", all, secrets)
	}
}

func TestWindowsPathsAreNotServers(t *testing.T) {
	for arg, want := range map[string]bool{
		`C:\x\conn.txt`: true, `d:/conn`: true, `.\conn.txt`: true, `\\host\share\conn.txt`: true,
		`.\SQLEXPRESS`: false, `sql1\prod`: false, `\\host\pipe\sql\query`: false, `tcp:sql1,1433`: false,
	} {
		if isFileName(arg) != want {
			t.Errorf("%s: want %v", arg, want)
		}
	}
}
