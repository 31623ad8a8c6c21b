package admincmd

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

func start(t *testing.T) (*Shell, *strings.Builder) {
	t.Helper()
	server := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", server, 2, "app1"), nodetest.Bucket("bucket-002", server, 2)))
	client, err := adminclient.New(adminclient.Options{Address: n.Addr("health").String()})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	return &Shell{Client: client, Timeout: testwait.Timeout, Format: tableview.Auto, Out: &out, Err: &out}, &out
}

func TestCompletion(t *testing.T) {
	t.Parallel()
	s, _ := start(t)
	words := s.vocabulary(t.Context())
	for typed, want := range map[string]string{
		"fl":                                "FLEET ",
		"fleet show que":                    "fleet show QUEUE ",
		"SHOW POO":                          "SHOW POOL",
		"SHOW QUEUE b":                      "SHOW QUEUE bucket-00",
		"SHOW HELP; pause d":                "SHOW HELP; pause DATABASE ",
		"RESUME DATABASE acme t":            "RESUME DATABASE acme TO ",
		"RESUME DATABASE acme f":            "RESUME DATABASE acme FORCE ",
		"RESUME DATABASE acme TO B":         "RESUME DATABASE acme TO bucket-00",
		"KILL WHERE spid = 60 AND u":        "KILL WHERE spid = 60 AND user ",
		"show clients where bucket=bucket-": "show clients where bucket=bucket-00",
		`\format v`:                         `\format vertical `,
		"SHOW é":                            "SHOW é",
	} {
		if got, _ := words.complete(typed); got != want {
			t.Errorf("%q becomes %q, want %q", typed, got, want)
		}
	}
}

func TestInteractiveSession(t *testing.T) {
	t.Parallel()
	s, out := start(t)
	file := filepath.Join(t.TempDir(), "new", "history")
	session := func(keys string) {
		t.Helper()
		out.Reset()
		p := newEditor(strings.NewReader(keys), io.Discard, file)
		p.raw = func() (func(), error) { return func() {}, nil }
		if err := s.Interact(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	const ctrlC, ctrlD, up = "\x03", "\x04", "\x1b[A"
	session("DRAIN" + ctrlC + "nonsense\r\\format csv\rshow vers\t\rexit\rSHOW LISTS\r")
	if got := out.String(); !strings.Contains(got, "error: unknown command NONSENSE") || !strings.HasSuffix(got, ",false\n") {
		t.Errorf("the first session printed:\n%s", got)
	}
	session(up + up + "\r" + ctrlD)
	if !strings.Contains(out.String(), "version,node,") {
		t.Errorf("a command of the previous session printed:\n%s", out)
	}
}

func TestHistoryIsBoundedAndPrintable(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "history")
	var text strings.Builder
	for i := range 3 * maxHistory {
		fmt.Fprintln(&text, "KILL", i)
	}
	if err := os.WriteFile(file, []byte(text.String()+"\x1b[2J\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	h := loadHistory(file)
	saved, err := os.ReadFile(file)
	if err != nil || h.Len() != maxHistory || h.At(0) != fmt.Sprint("KILL ", 3*maxHistory-1) || strings.Count(string(saved), "\n") != maxHistory {
		t.Errorf("%d lines, the last %q, %d bytes saved, %v", h.Len(), h.At(0), len(saved), err)
	}
}

func TestScriptInUTF16(t *testing.T) {
	t.Parallel()
	s, out := start(t)
	s.Format = tableview.CSV
	script := "\xff\xfe" + strings.Join(strings.Split("SHOW PAUSES\r\n", ""), "\x00") + "\x00"
	if err := s.RunAll(t.Context(), strings.NewReader(script)); err != nil || !strings.HasPrefix(out.String(), "kind,name,") {
		t.Errorf("printed %q, and returned %v", out.String(), err)
	}
}

func TestScriptStopsAtTheFirstError(t *testing.T) {
	t.Parallel()
	s, out := start(t)
	s.Format = tableview.CSV
	err := s.RunAll(t.Context(), strings.NewReader("\uFEFFSHOW PAUSES\r\nSHOW NOTHING\r\nSHOW VERSION\r\n"))
	if got := out.String(); err == nil || !strings.HasPrefix(got, "kind,name,") || strings.Count(got, "\n") != 1 {
		t.Errorf("printed %q, and returned %v", got, err)
	}
	for text, want := range map[string]string{"": "no console command", "USE app1": "no console command", "SHOW\x00H\x00": "line 1 has an invalid character", strings.Repeat("SHOW HELP;", 7000): "64 KiB"} {
		if err := s.RunAll(t.Context(), strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v", text, err)
		}
	}
}
