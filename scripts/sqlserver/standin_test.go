package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
)

// standIn is a fake docker command. It rejects every command line that it does not
// expect, and its container is a process of sluice sandbox. It keeps its state in
// files.
type standIn struct {
	dir      string
	sluice   string // path of the sluice binary; if empty, the container never becomes healthy
	scenario string
}

var composeLine = regexp.MustCompile(`^compose --project-name (sluice-test-[0-9a-f]{12}) --file scripts/sqlserver/compose.yaml --env-file docker/.env.example (.*)$`)

func (d standIn) read(name string) string {
	b, _ := os.ReadFile(filepath.Join(d.dir, name)) // a missing file is empty
	return string(b)
}

func (d standIn) write(name, text string) error {
	return os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600)
}

func (d standIn) run(args []string) (string, error) {
	line := strings.Join(args, " ")
	if m := composeLine.FindStringSubmatch(line); m != nil {
		identity := m[1] + " " + os.Getenv("MSSQL_SA_PASSWORD")
		if first := d.read("identity"); first != "" && first != identity {
			return "", errors.New("the project or the password changed")
		} else if err := d.write("identity", identity); err != nil {
			return "", err
		}
		line = "compose " + m[2]
	}
	if err := d.write("calls", d.read("calls")+line+"\n"); err != nil {
		return "", err
	}
	if failing, ok := strings.CutPrefix(d.scenario, "fail "); ok && strings.HasPrefix(line, failing) {
		return "", errors.New("scripted failure of " + failing)
	}
	switch line {
	case "info --format {{json .}}":
		if strings.HasPrefix(d.scenario, "{") {
			return d.scenario, nil
		}
		return `{"ServerVersion":"stand-in","OSType":"linux","Architecture":"x86_64","MemTotal":8000000000}`, nil
	case "compose config --images":
		return os.Getenv("MSSQL_IMAGE"), nil
	case "compose pull --quiet":
		return "", nil
	case "compose up --detach":
		return "", d.up()
	case "compose ps --all --quiet sql":
		return "c0ffee", nil
	case "container inspect --format {{json .}} c0ffee":
		return `{"Image":"sha256:1234","State":` + d.state() + `}`, nil
	case "compose port sql 1433":
		return d.read("address"), nil
	case "compose logs --no-color --no-log-prefix":
		return "server log with " + os.Getenv("MSSQL_SA_PASSWORD"), nil
	case "compose down --volumes --timeout 1":
		return "", d.down()
	}
	return "", errors.New("unexpected command: docker " + line)
}

func (d standIn) state() string {
	switch {
	case d.scenario == "exit" || d.read("crashed") != "":
		return `{"Running":false,"ExitCode":134}`
	case d.read("address") == "":
		return `{"Running":true,"Health":{"Status":"unhealthy","Log":[{"Output":"sqlcmd: not found"}]}}`
	}
	return `{"Running":true,"Health":{"Status":"healthy"}}`
}

// up validates the environment variables as the SQL Server image does, and starts the emulator.
func (d standIn) up() error {
	password, classes := os.Getenv("MSSQL_SA_PASSWORD"), 0
	for _, class := range []string{"[A-Z]", "[a-z]", "[0-9]", "[^A-Za-z0-9]"} {
		if regexp.MustCompile(class).MatchString(password) {
			classes++
		}
	}
	if os.Getenv("ACCEPT_EULA") == "" || len(password) < 8 || classes < 3 {
		return errors.New("the license is not accepted, or the password is too weak")
	}
	if d.sluice == "" {
		return nil
	}
	// The emulator needs a user database, although a new SQL Server has none.
	cmd := exec.Command(d.sluice, "sandbox", "--listen", "127.0.0.1:0", "--password", password, "--databases", "unused")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := d.write("pid", strconv.Itoa(cmd.Process.Pid)); err != nil {
		return err
	}
	// Both lines are read, because a write to the closed pipe would end the emulator.
	lines := bufio.NewScanner(out)
	var port int
	lines.Scan()
	if _, err := fmt.Sscanf(lines.Text(), "READY host=127.0.0.1 port=%d", &port); err != nil {
		return fmt.Errorf("sluice sandbox printed %q: %w", lines.Text(), err)
	}
	lines.Scan()
	return d.write("address", fmt.Sprintf("127.0.0.1:%d", port))
}

func (d standIn) down() error {
	pid, err := strconv.Atoi(d.read("pid"))
	if err != nil {
		return nil // no emulator is running
	}
	return errors.Join(syscall.Kill(pid, syscall.SIGKILL), d.write("pid", ""))
}
