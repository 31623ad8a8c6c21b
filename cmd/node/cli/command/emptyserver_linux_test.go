package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// The operator's programs. A file "NAME.fails" or "NAME.hangs" disturbs a copy, and "remap.fails" a remap.
const (
	copyProgram = `#!/bin/sh
[ "$1 $2" = "b1 b2" ] && [ ! -e "$3.fails" ] || exit 1
if [ -e "$3.hangs" ]; then touch hanging; tail -f /dev/null; fi
printf '%s\n' "$3" >> copied
`
	remapProgram = `#!/bin/sh
[ ! -e remap.fails ] || exit 1
to=$1; shift
for name; do
  { grep -vF "$name," tenants.csv; printf '%s,%s\n' "$name" "$to"; } > new.csv
  touch -d '1 minute ago' new.csv; mv new.csv tenants.csv
done
`
	oddName = `o'dd] $(touch x) *`
)

// serverMove runs docs/examples/empty-server.sh against a node.
type serverMove struct {
	operator
	node    *nodetest.Node
	options []string
}

func startServerMove(t *testing.T, changes ...func(*configs.Config)) serverMove {
	t.Helper()
	for _, program := range []string{"bash", "flock"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("the script needs", program)
		}
	}
	files := operator{t, t.TempDir()}
	c := nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2), nodetest.Bucket("b2", nodetest.Server(t, sandbox.Options{}), 2))
	c.Proxy.Pooling, c.Admin.Token = configs.PoolingTransaction, operatorToken
	c.ConfirmRedirects = true // the script's moves need no confirmation
	for _, change := range changes {
		change(c)
	}
	c.Directory.File = files.write("tenants.csv", "name,bucket\napp1,b1\napp2,b1\n"+oddName+",b1\napp4,b1\nthere,b2\n")
	m := serverMove{node: nodetest.Start(t, c)}
	m.node.Next = c
	m.operator = operatorOf(t, m.node)
	for _, name := range []string{"proxy.yaml", "buckets.yaml", "sluice.env"} {
		m.must(os.Rename(filepath.Join(m.dir, name), filepath.Join(files.dir, name)))
	}
	m.operator = files
	m.write("list", "app1\r\napp2\nAPP1\n\n"+oddName+"\nthere\napp4")
	m.must(os.Chmod(m.write("copy", copyProgram), 0o700))
	m.must(os.Chmod(m.write("remap", remapProgram), 0o700))
	self, err := os.Executable()
	m.must(err)
	m.must(os.Symlink(self, filepath.Join(m.dir, "sluice")))
	return m
}

// start starts the script. wait checks its exit status and output.
func (m serverMove) start() (script *exec.Cmd, wait func(exit int, texts ...string)) {
	m.t.Helper()
	path, err := filepath.Abs("../../../../docs/examples/empty-server.sh")
	m.must(err)
	var out strings.Builder
	script = exec.Command("bash", path, "-b", "2", "-w", "0", "b1", "b2", "list", "./copy", "./remap", "--dir", m.dir)
	script.Args = slices.Insert(script.Args, slices.Index(script.Args, "b1"), m.options...)
	script.Dir, script.Stdout, script.Stderr = m.dir, &out, &out
	script.Env = append(os.Environ(), "PATH="+m.dir+":"+os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0")
	m.must(script.Start())
	m.t.Cleanup(func() { _ = script.Process.Signal(syscall.SIGTERM) })
	return script, func(exit int, texts ...string) {
		m.t.Helper()
		if _ = script.Wait(); script.ProcessState.ExitCode() != exit {
			m.t.Fatalf("%v, want %d:\n%s", script.ProcessState, exit, &out)
		}
		for _, text := range texts {
			expectText(m.t, "the script's output", out.String(), text)
		}
	}
}

func (m serverMove) run(exit int, texts ...string) {
	m.t.Helper()
	_, wait := m.start()
	wait(exit, texts...)
}

func (m serverMove) remove(name string) {
	m.t.Helper()
	m.must(os.Remove(filepath.Join(m.dir, name)))
}

func (m serverMove) wantPaused(want ...string) {
	m.t.Helper()
	var got []string
	for _, p := range m.node.Status().Pauses.List() {
		got = append(got, p.Name)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		m.t.Fatalf("paused: %q, want %q", got, want)
	}
}

// wantEmptied checks that every tenant has moved, after exactly one copy.
func (m serverMove) wantEmptied() {
	m.t.Helper()
	m.wantPaused()
	text, err := os.ReadFile(filepath.Join(m.dir, "copied"))
	if got := slices.Sorted(strings.Lines(string(text))); strings.Join(got, "") != "app1\napp2\napp4\n"+oddName+"\n" {
		m.t.Errorf("copied: %q, %v", got, err)
	}
	moves := m.node.Status().Pauses.Moves()
	for _, move := range moves {
		if move.Bucket != "b2" || move.Routed != "b2" {
			m.t.Errorf("%+v", move)
		}
	}
	if len(moves) != 5 {
		m.t.Errorf("moves: %+v", moves)
	}
}

// This test follows "Empty a server" in docs/moves.md.
func TestEmptyAServer(t *testing.T) {
	t.Parallel()
	m := startServerMove(t)
	slow := m.node.Conn(t, "app1")
	nodetest.One[int](t, slow, "CREATE TABLE t (n int) SELECT 1")
	nodetest.One[int](t, slow, "BEGIN TRAN INSERT t VALUES (1) SELECT 1")
	m.run(1, "moved 4 of 5", "did not move [app1]")
	m.wantPaused()
	nodetest.One[int](t, slow, "COMMIT SELECT 1")
	m.do(0, inConsole("PAUSE DATABASE app1")) // waits until the client is idle
	m.run(0, "moved 1 of 1")
	m.wantEmptied()
	m.run(0, "moved 5 of 5") // without the progress file, the record of moves prevents a second copy
	m.wantEmptied()
}

func TestEmptyAServerAfterInterruptionsAndFailures(t *testing.T) {
	t.Parallel()
	m := startServerMove(t)
	m.write("app2.hangs", "")
	script, wait := m.start()
	nodetest.Eventually(t, "one copy has finished, and one hangs", func() bool {
		_, err := os.Stat(filepath.Join(m.dir, "hanging"))
		progress, _ := os.ReadFile(filepath.Join(m.dir, "list.b1-b2.progress"))
		return err == nil && strings.Contains(string(progress), "copied")
	})
	m.run(2, "another run")
	m.must(script.Process.Signal(syscall.SIGTERM))
	wait(130, "Stopped: interrupted", "app1", "app2")
	m.wantPaused("app1", "app2")
	m.remove("app2.hangs")

	m.write("remap.fails", "")
	m.run(1, "./remap failed")
	m.wantPaused("app1", "app2")
	m.remove("remap.fails")

	m.write(oddName+".fails", "")
	m.run(1, fmt.Sprintf("the copy of %s failed", oddName))
	m.wantPaused(oddName)
	m.remove(oddName + ".fails")

	m.run(0, "moved 2 of 2")
	m.wantEmptied()
}

// This test follows "Move a tenant out of a shared database" in docs/moves.md.
func TestEmptyAServerByUser(t *testing.T) {
	t.Parallel()
	m := startServerMove(t, func(c *configs.Config) {
		c.Directory.Key = configs.DirectoryByUser
		c.DefaultBucket = "b1"
	})
	m.options = []string{"-b", "5", "-k", "database"}
	m.run(1, "moved 0 of 5", "correct the name or -k")
	m.wantPaused()

	m.write("list", "\"app1\"\r  app2\r"+oddName+"\rthere\rapp4\r")
	m.write("copy", copyProgram+`sluice console --dir . --format csv --columns kind,name "SHOW PAUSES" | grep -qxF "user,$3"`)
	m.options = []string{"-b", "5"}
	m.run(0, "moved 5 of 5")
	m.wantEmptied()
}

func TestEmptyAServerCopiesOnlyWhatItHasPaused(t *testing.T) {
	t.Parallel()
	m := startServerMove(t, func(c *configs.Config) { c.DefaultBucket = "b1" })
	m.write("list", "\xff\xfea\x00")
	m.run(2, "UTF-16")
	m.write("list", "\r\n")
	m.run(2, "has no names")
	m.write("list", "unlisted\n")
	for range 2 {
		m.run(1, "moved 0 of 1", "add -u")
		m.wantPaused()
	}
	m.options = []string{"-k", "server_name"}
	m.run(1, "no mapping names this server_name")
	m.options = []string{"-k", "app_name"}
	m.run(2, "cannot pause tenants")
	if _, err := os.Stat(filepath.Join(m.dir, "copied")); err == nil {
		t.Error("a tenant was copied")
	}
	m.options = []string{"-u"}
	m.run(0, "moved 1 of 1")
}

func (m serverMove) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}
