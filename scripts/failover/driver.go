package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"sluice.internal/sluice.git/scripts/rig"
)

// endpoint is the server address in an application's connection string.
type endpoint struct {
	host        string
	port        int    // unused with an instance
	instance    string // resolved through SQL Server Browser
	partner     string // mirroring partner, on the same port
	multiSubnet bool
}

// driver is a client program for one SQL Server driver.
type driver struct {
	name string
	// build prepares the program, which may be put into dir, and returns its command.
	build func(ctx context.Context, root, dir string) ([]string, error)
	// connection returns a connection string that leaves timeouts, retries and
	// pooling at the driver's defaults.
	connection func(endpoint) string
}

func drivers() []driver {
	return []driver{
		{"SqlClient", buildDotnet, sqlClientString},
		{"JDBC", buildJDBC, jdbcString},
		{"go-mssqldb", buildGo, goString},
	}
}

// errNotInstalled means that a driver's tools are missing, so it is left out.
var errNotInstalled = errors.New("not installed")

func buildGo(ctx context.Context, root, dir string) ([]string, error) {
	program := filepath.Join(dir, "goclient")
	return []string{program}, runTool(ctx, root, "go", "build", "-o", program, "./scripts/failover/internal/goclient")
}

func buildDotnet(ctx context.Context, root, _ string) ([]string, error) {
	if sdks, _ := exec.CommandContext(ctx, "dotnet", "--list-sdks").Output(); !strings.Contains("\n"+string(sdks), "\n10.") {
		return nil, fmt.Errorf("the .NET SDK 10 is %w", errNotInstalled)
	}
	project := filepath.Join(root, "scripts/drivers/dotnet")
	command := []string{"dotnet", filepath.Join(project, "bin/Release/net10.0/drivers.dll"), "--failover"}
	return command, runTool(ctx, project, "dotnet", "build", "-c", "Release", "-v", "quiet", "--disable-build-servers")
}

func buildJDBC(ctx context.Context, root, _ string) ([]string, error) {
	if _, err := exec.LookPath("mvn"); err != nil {
		return nil, fmt.Errorf("mvn is %w", errNotInstalled)
	}
	project := filepath.Join(root, "scripts/drivers/jdbc")
	classes := fmt.Sprintf("%[1]s/target/classes:%[1]s/target/lib/*", project)
	command := []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes, "drivers.FailoverClient"}
	return command, runTool(ctx, project, "mvn", "-q", "-B", "compile", "dependency:copy-dependencies", "-DoutputDirectory=target/lib")
}

func runTool(ctx context.Context, dir string, argv ...string) error {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// server returns the host name followed by the instance name, or by separator and the port.
func (e endpoint) server(separator string) string {
	if e.instance != "" {
		return e.host + `\` + e.instance
	}
	return fmt.Sprint(e.host, separator, e.port)
}

func sqlClientString(e endpoint) string {
	s := fmt.Sprintf("Server=%s;Database=%s;User Id=%s;Password=%s;Encrypt=False", e.server(","), database, rig.User, rig.Password)
	if e.partner != "" {
		s += fmt.Sprintf(";Failover Partner=%s,%d", e.partner, e.port)
	}
	if e.multiSubnet {
		s += ";MultiSubnetFailover=True"
	}
	return s
}

func jdbcString(e endpoint) string {
	s := fmt.Sprintf("jdbc:sqlserver://%s;databaseName=%s;user=%s;password=%s;encrypt=false", e.server(":"), database, rig.User, rig.Password)
	if e.partner != "" {
		s += ";failoverPartner=" + e.partner // always on port 1433
	}
	if e.multiSubnet {
		s += ";multiSubnetFailover=true"
	}
	return s
}

// goString needs no option for several subnets: that is go-mssqldb's default.
func goString(e endpoint) string {
	s := fmt.Sprintf("server=%s;database=%s;user id=%s;password=%s;encrypt=disable", e.server(";port="), database, rig.User, rig.Password)
	if e.partner != "" {
		s += ";failoverpartner=" + e.partner
	}
	return s
}
