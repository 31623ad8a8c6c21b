package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/gobuild"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

const root = "../.."

// The test binary is also the command under test and the stand-in for Docker.
func TestMain(m *testing.M) {
	switch filepath.Base(os.Args[0]) {
	case "sqlserver":
		main()
	case "docker":
		out, err := standIn{os.Getenv("STANDIN_DIR"), os.Getenv("STANDIN_SLUICE"), os.Getenv("STANDIN_SCENARIO")}.run(os.Args[1:])
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		fmt.Println(out)
	case "scripted-go":
		dir := os.Getenv("STANDIN_DIR")
		panic(syscall.Exec(dir+"/bash", append([]string{"bash", dir + "/go.sh"}, os.Args[1:]...), os.Environ()))
	default:
		os.Exit(m.Run())
	}
}

// trial is one run of the command.
type trial struct {
	*testing.T
	docker standIn
	cmd    *exec.Cmd
	output strings.Builder
}

func need(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Skipf("%s is not installed", program)
	}
	return path
}

func newTrial(t *testing.T, env ...string) *trial {
	t.Helper()
	t.Parallel()
	bash := need(t, "bash")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, target := range map[string]string{"sqlserver": self, "docker": self, "bash": bash} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	x := &trial{T: t, docker: standIn{dir: dir}}
	x.cmd = exec.Command(filepath.Join(dir, "sqlserver"), "--version", "1.2.3", "--report", filepath.Join(dir, "report.md"))
	x.cmd.Dir, x.cmd.Stdout, x.cmd.Stderr = root, &x.output, &x.output
	x.cmd.Env = append(append(x.cmd.Environ(),
		"PATH="+dir+":"+os.Getenv("PATH"), "STANDIN_DIR="+dir, "GO=go", "ACCEPT_EULA=Y", "MSSQL_IMAGE=example/sql:2025", "SUITES=gomssql", "REQUIRED_SUITES=",
	), env...)
	t.Cleanup(func() {
		if x.cmd.Process != nil && x.cmd.ProcessState == nil {
			_ = x.cmd.Process.Signal(syscall.SIGTERM) // the test has failed already
			_ = x.cmd.Wait()
		}
		if err := x.docker.down(); err != nil {
			t.Error(err)
		}
	})
	return x
}

// scriptGo replaces the go command. Its builds fail, and `go test` runs the script.
func (x *trial) scriptGo(script string) {
	x.Helper()
	// Pass the script to bash, because executing a newly written file can fail while other tests fork.
	if err := x.docker.write("go.sh", `[ "$1" = test ] || { echo scripted compiler error >&2; exit 1; }`+"\n"+script); err != nil {
		x.Fatal(err)
	}
	path := filepath.Join(x.docker.dir, "scripted-go")
	if err := os.Symlink(filepath.Join(x.docker.dir, "docker"), path); err != nil {
		x.Fatal(err)
	}
	x.cmd.Env = append(x.cmd.Env, "GO="+path)
}

func (x *trial) start() {
	x.Helper()
	if err := x.cmd.Start(); err != nil {
		x.Fatal(err)
	}
}

func (x *trial) wait(status int) {
	x.Helper()
	if err := x.cmd.Wait(); x.cmd.ProcessState.ExitCode() != status {
		x.Fatalf("exit: %v, want status %d\n%s\n%s", err, status, &x.output, x.docker.read("report.md"))
	}
}

// finish waits for the command, and checks the invariants of every run that has started.
func (x *trial) finish(status int, inReport ...string) {
	x.Helper()
	x.wait(status)
	if calls := x.docker.read("calls"); !strings.HasSuffix(calls, "compose down --volumes --timeout 1\n") {
		x.Errorf("the last call is not the removal:\n%s", calls)
	}
	report := x.docker.read("report.md")
	_, password, _ := strings.Cut(x.docker.read("identity"), " ")
	if strings.Contains(report+x.output.String(), password) {
		x.Errorf("the password %q was disclosed:\n%s\n%s", password, &x.output, report)
	}
	contains(x.T, report, inReport...)
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestRefusalsStartNothing(t *testing.T) {
	for name, c := range map[string]struct{ env, message string }{
		"no license":        {"ACCEPT_EULA=", "make sqlserver ACCEPT_EULA=Y"},
		"license declined":  {"ACCEPT_EULA=N", "has not been accepted"},
		"unknown suite":     {"SUITES=gomssql typo", `unknown suite "typo"`},
		"required, not run": {"REQUIRED_SUITES=odbc", `REQUIRED_SUITES has "odbc"`},
		"no engine":         {"STANDIN_SCENARIO=fail info", "needs a running Docker engine"},
		"no engine, 0":      {`STANDIN_SCENARIO={"ServerErrors":["cannot connect"]}`, "cannot connect"},
		"Windows":           {`STANDIN_SCENARIO={"ServerVersion":"1","OSType":"windows"}`, "needs Linux containers"},
		"little memory":     {`STANDIN_SCENARIO={"ServerVersion":"1","OSType":"linux","MemTotal":1000000000}`, "Docker has 1000 MB"},
		"no Compose":        {"STANDIN_SCENARIO=fail compose", "needs Docker Compose"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrial(t, c.env)
			x.start()
			x.wait(exitRefused)
			contains(t, x.output.String(), c.message)
			if calls := x.docker.read("calls"); strings.Contains(calls, "pull") || strings.Contains(calls, "compose up") || x.docker.read("report.md") != "" {
				t.Errorf("the run began:\n%s", calls)
			}
		})
	}
	t.Run("no Docker", func(t *testing.T) {
		x := newTrial(t)
		if err := os.Remove(filepath.Join(x.docker.dir, "docker")); err != nil {
			t.Fatal(err)
		}
		x.cmd.Env = append(x.cmd.Env, "PATH="+x.docker.dir)
		x.start()
		x.wait(exitRefused)
		contains(t, x.output.String(), "needs a running Docker engine", "not found")
	})
}

func TestServerDoesNotStart(t *testing.T) {
	for scenario, message := range map[string]string{
		"fail compose pull": "cannot download the image",
		"fail compose up":   "scripted failure of compose up",
		"exit":              "SQL Server exited with status 134",
	} {
		t.Run(scenario, func(t *testing.T) {
			x := newTrial(t, "STANDIN_SCENARIO="+scenario)
			x.start()
			x.finish(exitFailed, "Recommended setup: INCONCLUSIVE", "**FAILED.", message, "server log with [password]", "| Driver suite gomssql | not run |")
		})
	}
	t.Run("never healthy", func(t *testing.T) {
		x := newTrial(t)
		x.cmd.Args = append(x.cmd.Args, "--start-timeout", "50ms")
		x.start()
		x.finish(exitFailed, "timed out after 50ms", "server log with [password]")
	})
}

func TestFailedRemovalNamesTheCommand(t *testing.T) {
	x := newTrial(t, "STANDIN_SCENARIO=fail compose down")
	x.cmd.Args = append(x.cmd.Args, "--start-timeout", "1ms")
	x.start()
	x.finish(exitFailed, "| Remove the container | FAILED |")
	project, _, _ := strings.Cut(x.docker.read("identity"), " ")
	contains(t, x.output.String(), "docker compose --project-name "+project+" down --volumes")
}

// A signal removes the container even if the reader of the output exits too, as tee does on Ctrl-C.
func TestSignalsRemoveTheContainer(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		t.Run(sig.String(), func(t *testing.T) {
			x := newTrial(t)
			x.cmd.Stdout = nil
			reader, err := x.cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			x.start()
			testwait.Until(t, "the second health check", func() bool { return strings.Count(x.docker.read("calls"), "inspect") > 1 })
			if err := errors.Join(reader.Close(), x.cmd.Process.Signal(sig), x.cmd.Process.Signal(sig)); err != nil {
				t.Fatal(err)
			}
			x.finish(exitFailed, "**INTERRUPTED.", "sqlcmd: not found", "| sluice verify | not run |")
		})
	}
}

func TestProgramRunsAgainstTheEmulator(t *testing.T) {
	sluice := filepath.Join(t.TempDir(), "sluice")
	node := gobuild.Program{Package: root + "/cmd/node"}
	if err := node.Write(t.Context(), sluice); err != nil {
		t.Fatal(err)
	}
	emulator := "STANDIN_SLUICE=" + sluice

	t.Run("every step", func(t *testing.T) {
		need(t, "/usr/bin/python3")
		// Skip the variants of the leak oracle and of whole transactions, which take most of the time and have their own tests.
		x := newTrial(t, emulator, "STATEMENTS=50", "SEEDS=1", "CASES=login/second tran/api-isolation-snapshot",
			"GOFLAGS="+os.Getenv("GOFLAGS")+" -skip=LeakOracle.|LeakCancelled|ScarcePool|AccentInsensitive|WholeTransactions/=false,|WholeTransactions/=true$"+
				"|OnlyItsWaiters/^[^w]") // this emulator blocks only writers
		x.start()
		x.finish(0, "**PASSED. Steps: 10 passed.**", "2 scenarios passed, 0 skipped", "cases, no difference after a restore",
			"| sluice verify with the AWS guide's grants | passed |", "inspection: safe",
			"| sluice verify as app | passed |", "never succeeded: CREATE", "| Sluice | 1.2.3 |", "| Server | Microsoft SQL Server 2022",
			"| Image | example/sql:2025 |", "sha256:1234", `STATEMENTS="50"`,
			"session pooling: safe; transaction pooling: safe", "pass    transaction-trigger", "responses compared, no difference", "1 programs, no lost or partial",
			"session pooling: 2 passed, 0 failed, 0 skipped; transaction pooling: 2 passed, 0 failed, 0 skipped")
	})

	t.Run("failures, then a crash", func(t *testing.T) {
		x := newTrial(t, emulator, "SUITES=gomssql tedious")
		x.scriptGo(`echo "cannot use $SLUICE_TEST_SERVER"; [ "$SUITES" != gomssql ] || echo yes >"$STANDIN_DIR/crashed"; exit 1`)
		x.start()
		x.finish(exitFailed, "| sluice verify | FAILED |", "scripted compiler error", "| Leak oracle | FAILED |", "cannot use tds://sa:[password]@127.0.0.1:",
			"| Driver suite gomssql | FAILED |", "SQL Server exited with status 134", "server log with", "| Driver suite tedious | not run |")
	})

	t.Run("a required suite is skipped", func(t *testing.T) {
		x := newTrial(t, emulator, "SUITES=freetds tedious", "REQUIRED_SUITES=freetds")
		x.scriptGo(`echo '{"Action":"skip","Test":"TestDriversOnExternalServer"}'`)
		x.start()
		x.finish(exitFailed, "| Driver suite freetds | FAILED |", "listed in REQUIRED_SUITES", "| Driver suite tedious | skipped |")
	})

	t.Run("SIGTERM during a test", func(t *testing.T) {
		x := newTrial(t, emulator)
		// The background process ignores SIGINT, and holds the pipe open for as long as it runs.
		x.scriptGo(`sleep 600 >&3 2>&3 & echo yes >"$STANDIN_DIR/testing"; wait`)
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		x.cmd.ExtraFiles = []*os.File{writer}
		x.start()
		writer.Close()
		testwait.Within(t, 5*time.Minute, "the oracle", func() bool { return x.docker.read("testing") != "" })
		contains(t, x.docker.read("report.md"), "**UNFINISHED.", "| Start SQL Server | passed |", "| sluice verify as app |")
		if err := x.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		x.finish(exitFailed, "**INTERRUPTED.", "| Leak oracle | FAILED |", "| Driver suite gomssql | not run |")
		testwait.Returns(t, "the end of all descendants", func() { _, _ = io.Copy(io.Discard, reader) })
	})
}

// The real Docker Compose resolves the configuration files, which needs no Docker engine.
func TestProgramComposeIsolatesTheServer(t *testing.T) {
	c := newContainer()
	config := c.compose(queryTimeout, "config", "--format", "json")
	cmd := exec.CommandContext(t.Context(), need(t, "docker-compose"), config.args[2:]...)
	cmd.Dir = root
	cmd.Env = append(append(cmd.Environ(), config.env...), "COMPOSE_PROJECT_NAME=sluice", "MSSQL_IMAGE=example/sql:2019", "ACCEPT_EULA=Y")
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	type named map[string]struct{ Name string }
	var project struct {
		Networks, Volumes named
		Services          map[string]struct {
			Image, Platform, Restart string
			Name                     string `json:"container_name"`
			Environment              map[string]string
			Healthcheck              struct{ Test []string }
			Ports                    []struct {
				Host      string `json:"host_ip"`
				Target    int
				Published string
			}
		}
	}
	if err := json.Unmarshal(out, &project); err != nil {
		t.Fatal(err)
	}
	s := project.Services[service]
	got := fmt.Sprintln(len(project.Services), s.Name == "", s.Image, s.Platform, s.Restart, s.Ports, project.Networks, project.Volumes, s.Environment["MSSQL_SA_PASSWORD"])
	want := fmt.Sprintf("1 true example/sql:2019 linux/amd64 no [{127.0.0.1 1433 }] map[back:{%[1]s_back}] map[sql-1-data:{%[1]s_sql-1-data}] %[2]s\n", c.project, c.password)
	if got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	contains(t, strings.Join(s.Healthcheck.Test, " "), "sqlcmd")
}
