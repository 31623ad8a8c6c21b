package rig

import (
	"os"
	"strings"
	"testing"
)

func TestLauncherWritesGroupedSettings(t *testing.T) {
	dir := t.TempDir()
	first := NewLauncher("", dir, "first", "127.0.0.1", NodePorts{Gossip: 7})
	l := NewLauncher("", dir, "second", "127.0.0.1", NodePorts{TDS: 1})
	l.JoinFleet("redis:1", first)
	l.Settings["shutdown_timeout"] = "2s"
	l.Buckets = []Settings{{"id": "b", "backend_tls.mode": "off"}}
	if err := l.write(); err != nil {
		t.Fatal(err)
	}
	for path, wanted := range map[string][]string{
		l.proxyFile():   {"join: - 127.0.0.1:7", "limits: bootstrap: false", "listen_port: 1", "redis: addr: redis:1 shutdown_timeout: 2s"},
		l.bucketsFile(): {`buckets: - backend_tls: mode: "off" id: b`},
	} {
		text, err := os.ReadFile(path)
		for _, want := range wanted {
			if !strings.Contains(strings.Join(strings.Fields(string(text)), " "), want) {
				t.Errorf("%q is not in\n%s%v", want, text, err)
			}
		}
	}
}

func TestLaunchReportsANodeThatExits(t *testing.T) {
	l, err := NewPortPicker().Launcher("sluice", t.TempDir(), "node")
	if err != nil {
		t.Fatal(err)
	}
	l.Prefix, l.Flags = []string{"echo"}, []string{"--last"}
	if _, err := l.Launch(t.Context()); err == nil || !strings.Contains(err.Error(), "buckets.yaml --last") {
		t.Errorf("got %v, want an error with the command's output", err)
	}
}
