// Package driverbuild builds the programs in scripts/drivers for the benchmarks.
package driverbuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// ErrNotInstalled means that a driver's tools are missing.
var ErrNotInstalled = errors.New("not installed")

// Dotnet builds the .NET program, and returns the command that runs it with the given arguments.
func Dotnet(ctx context.Context, args ...string) ([]string, error) {
	if sdks, _ := exec.CommandContext(ctx, "dotnet", "--list-sdks").Output(); !strings.Contains("\n"+string(sdks), "\n10.") {
		return nil, fmt.Errorf("the .NET SDK 10 is %w", ErrNotInstalled)
	}
	project, err := build(ctx, "dotnet", "dotnet", "build", "-c", "Release", "-v", "quiet", "--disable-build-servers")
	return append([]string{"dotnet", filepath.Join(project, "bin/Release/net10.0/drivers.dll")}, args...), err
}

// Java builds the Java programs, and returns the command that runs a class of the package "drivers".
func Java(ctx context.Context, class string) ([]string, error) {
	if _, err := exec.LookPath("mvn"); err != nil {
		return nil, fmt.Errorf("mvn is %w", ErrNotInstalled)
	}
	project, err := build(ctx, "jdbc", "mvn", "-q", "-B", "compile", "dependency:copy-dependencies", "-DoutputDirectory=target/lib")
	classes := fmt.Sprintf("%[1]s/target/classes:%[1]s/target/lib/*", project)
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes, "drivers." + class}, err
}

// Node installs the packages of the tedious suite, and returns the command that runs one of its scripts.
func Node(ctx context.Context, script string, args ...string) ([]string, error) {
	if _, err := exec.LookPath("npm"); err != nil {
		return nil, fmt.Errorf("npm is %w", ErrNotInstalled)
	}
	project, err := build(ctx, "tedious", "npm", "install", "--no-save", "--no-audit", "--no-fund")
	return append([]string{"node", filepath.Join(project, script)}, args...), err
}

// Django installs Django in a virtual environment, and returns the command that runs its program. It needs Debian's
// pyodbc, and FreeTDS's ODBC driver.
func Django(ctx context.Context) ([]string, error) {
	const python, venv = "/usr/bin/python3", "../../../bin/.django"
	if exec.CommandContext(ctx, python, "-c", "import ensurepip, pyodbc; assert 'FreeTDS' in pyodbc.drivers()").Run() != nil {
		return nil, fmt.Errorf("one of python3-venv, python3-pyodbc and tdsodbc is %w", ErrNotInstalled)
	}
	const script = `"$1" -m venv --system-site-packages "$2" && "$2/bin/pip" install -q -r requirements.txt`
	project, err := build(ctx, "djangoworkers", "sh", "-c", script, "sh", python, venv)
	return []string{filepath.Join(project, venv, "bin/python"), filepath.Join(project, "writers.py")}, err
}

// build runs a tool in the directory of a suite, and returns that directory.
func build(ctx context.Context, suite string, tool ...string) (project string, err error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return "", fmt.Errorf("looking for the repository: %w", err)
	}
	cmd := exec.CommandContext(ctx, tool[0], tool[1:]...)
	cmd.Dir = filepath.Join(strings.TrimSpace(string(root)), "scripts/drivers", suite)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(tool, " "), err, bytes.TrimSpace(out))
	}
	return cmd.Dir, nil
}
