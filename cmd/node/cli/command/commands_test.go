package command

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testdriver"
)

func TestCheckNamesEveryMistakeAndNoSecret(t *testing.T) {
	dir := t.TempDir()
	good, bad := filepath.Join(dir, "good.yaml"), filepath.Join(dir, "bad.yaml")
	write := func(name, text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(good, "buckets:\n  - {id: b1, host: h, database: d, username: u, password: hunter2, max_connections: 5}\n")
	write(bad, "buckets:\n  - {id: b1, host: h, max_connections: 0}\n  - {id: b1, host: h, max_conections: 5}\nproxy: {listen_port: 99999}\n")
	var out bytes.Buffer
	if err := run(t.Context(), []string{"check", "--buckets", good}, &out, io.Discard); err != nil {
		t.Error(err)
	}
	if strings.Contains(out.String(), "hunter2") || !strings.Contains(out.String(), "configuration is valid") {
		t.Errorf("check says:\n%s", out.String())
	}
	err := run(t.Context(), []string{"check", "--buckets", bad}, io.Discard, io.Discard)
	if err == nil {
		t.Fatal("a bad configuration passes")
	}
	for _, want := range []string{"max_connections", "max_conections", "listen_port", "99999"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q does not mention %s", err, want)
		}
	}
}

// In a container the demo listens on all addresses, and prints one that works.
func TestDemoNamesAnAddressThatCanBeDialed(t *testing.T) {
	for ip, want := range map[string]string{"0.0.0.0": "127.0.0.1", "::": "127.0.0.1", "127.0.0.1": "127.0.0.1", "10.1.2.3": "10.1.2.3"} {
		if host, port := dialable(&net.TCPAddr{IP: net.ParseIP(ip), Port: 14330}); host != want || port != "14330" {
			t.Errorf("%s: %s %s", ip, host, port)
		}
	}
}

func TestDemo(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := run(ctx, []string{"demo", "--port", "0", "--http-port", "0", "--metrics-port", "0"}, w, io.Discard)
		_ = w.CloseWithError(err)
		done <- err
	}()
	lines := make(chan string, 100)
	go func() {
		defer close(lines)
		buf := make([]byte, 4096)
		for text := ""; ; {
			k, err := r.Read(buf)
			text += string(buf[:k])
			for i := strings.IndexByte(text, '\n'); i >= 0; i = strings.IndexByte(text, '\n') {
				lines <- text[:i]
				text = text[i+1:]
			}
			if err != nil {
				return
			}
		}
	}()
	ready := regexp.MustCompile(`^READY host=(\S+) port=(\d+) user=(\S+) password=(\S+) database=(\S+)$`).FindStringSubmatch(<-lines)
	if ready == nil {
		t.Fatal("the first line is not READY")
	}
	for _, database := range []string{"app1", "app2"} {
		db, err := testdriver.Open("sqlserver://" + ready[3] + ":Sluice%21123@" + ready[1] + ":" + ready[2] + "?encrypt=disable&database=" + database)
		if err != nil {
			t.Fatal(err)
		}
		if got := nodetest.One[string](t, db, "SELECT DB_NAME()"); got != database {
			t.Errorf("database %q, want %q", got, database)
		}
		_ = db.Close()
	}
	stop()
	for range lines { // discard the output until the demo has ended
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}
