package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

const (
	queryTimeout  = time.Minute
	changeTimeout = 3 * time.Minute // timeout for creating or removing the container
	pullTimeout   = 30 * time.Minute

	minMemoryMB = 2000 // with less, SQL Server refuses to start
	service     = "sql"
)

// checkDocker describes the Docker engine, or returns why it cannot run SQL Server.
func checkDocker(ctx context.Context) (string, error) {
	out, err := command{args: []string{"docker", "info", "--format", "{{json .}}"}, timeout: queryTimeout}.output(ctx)
	var info struct {
		ServerVersion, OSType, Architecture string
		MemTotal                            int64
		ServerErrors                        []string
	}
	if err == nil {
		err = json.Unmarshal([]byte(out), &info)
	}
	if err == nil && info.ServerVersion == "" { // some Docker versions exit with 0 although no engine is running
		err = errors.New("no engine responded\n" + strings.Join(info.ServerErrors, "\n"))
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("this test needs a running Docker engine, but `docker info` failed: %w", err)
	case info.OSType != "linux":
		return "", fmt.Errorf("SQL Server needs Linux containers, but Docker runs %s containers", info.OSType)
	case info.MemTotal < minMemoryMB*1e6:
		return "", fmt.Errorf("SQL Server needs %d MB of memory, but Docker has %d MB; raise Docker's memory limit", minMemoryMB, info.MemTotal/1e6)
	}
	description := fmt.Sprintf("%s on %s, %d MB", info.ServerVersion, info.Architecture, info.MemTotal/1e6)
	if info.Architecture != "x86_64" {
		description += "; SQL Server runs under x86-64 emulation, which Microsoft does not support"
	}
	return description, nil
}

// container is the SQL Server of one run. It is a Compose project with a random name, so
// no command can affect another container, network or volume.
type container struct {
	project  string
	password string
	id       string // empty until the container exists
}

func newContainer() *container {
	// "Aa1-" satisfies SQL Server's password policy. Older TDS libraries allow only 30 characters.
	return &container{project: "sluice-test-" + randomHex(6), password: "Aa1-" + randomHex(12)}
}

func randomHex(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// compose returns a docker compose command for this container's project. The command inherits
// ACCEPT_EULA and MSSQL_IMAGE from the environment. Compose also insists on the variables of
// services that are not started, so those variables get placeholder values.
func (c *container) compose(limit time.Duration, args ...string) command {
	return command{
		args: append([]string{
			"docker", "compose", "--project-name", c.project,
			"--file", "scripts/sqlserver/compose.yaml", "--env-file", "docker/.env.example",
		}, args...),
		env: []string{
			"MSSQL_SA_PASSWORD=" + c.password,
			"APP_PASSWORD=unused", "REDIS_PASSWORD=unused", "GOSSIP_SECRET_KEY=unused", "ADMIN_TOKEN=unused", "GRAFANA_PASSWORD=unused",
		},
		timeout: limit,
	}
}

func (c *container) image(ctx context.Context) (string, error) {
	name, err := c.compose(queryTimeout, "config", "--images").output(ctx)
	if err != nil {
		return "", fmt.Errorf("this test needs Docker Compose 2.20 or later, but `docker compose config` failed: %w", err)
	}
	return name, nil
}

// create downloads the image if it is missing, and starts the container.
func (c *container) create(ctx context.Context) (err error) {
	if _, err := c.compose(pullTimeout, "pull", "--quiet").output(ctx); err != nil {
		return fmt.Errorf("cannot download the image: %w", err)
	}
	// Do not interrupt this command: Docker could still create the container after the
	// cleanup has run.
	ctx = context.WithoutCancel(ctx)
	if _, err := c.compose(changeTimeout, "up", "--detach").output(ctx); err != nil {
		return fmt.Errorf("cannot start the container: %w", err)
	}
	if c.id, err = c.compose(queryTimeout, "ps", "--all", "--quiet", service).output(ctx); err != nil {
		return fmt.Errorf("cannot find the container: %w", err)
	}
	return nil
}

// inspection is a part of the output of docker inspect.
type inspection struct {
	Image string
	State struct {
		Running, OOMKilled bool
		ExitCode           int
		Health             struct {
			Status string
			Log    []struct{ Output string }
		}
	}
}

func (c *container) inspect(ctx context.Context) (i inspection, err error) {
	out, err := command{args: []string{"docker", "container", "inspect", "--format", "{{json .}}", c.id}, timeout: queryTimeout}.output(ctx)
	if err != nil {
		return i, fmt.Errorf("cannot inspect the container: %w", err)
	}
	err = json.Unmarshal([]byte(out), &i)
	return i, err
}

// exitError returns an error if the container has stopped.
func (i inspection) exitError() error {
	switch {
	case i.State.Running:
		return nil
	case i.State.OOMKilled:
		return errors.New("SQL Server ran out of memory and was killed; raise Docker's memory limit")
	}
	return fmt.Errorf("SQL Server exited with status %d", i.State.ExitCode)
}

// awaitHealthy waits for the stack's health check, and returns the ID of the image.
// "unhealthy" is not final: under emulation, the start can outlast the check's retries.
func (c *container) awaitHealthy(ctx context.Context) (imageID string, err error) {
	err = poll(ctx, func() (bool, error) {
		i, err := c.inspect(ctx)
		if err != nil {
			return false, err
		}
		imageID = i.Image
		health := i.State.Health
		if err := i.exitError(); err != nil || health.Status == "healthy" {
			return true, err
		}
		if len(health.Log) == 0 {
			return false, errors.New("the health check has not run")
		}
		return false, errors.New("the health check fails\n" + health.Log[len(health.Log)-1].Output)
	})
	return imageID, err
}

// address returns the published address of SQL Server.
func (c *container) address(ctx context.Context) (string, error) {
	out, err := c.compose(queryTimeout, "port", service, "1433").output(ctx)
	if err != nil {
		return "", fmt.Errorf("cannot find the published port: %w", err)
	}
	if a, err := netip.ParseAddrPort(out); err != nil || !a.Addr().IsLoopback() {
		return "", fmt.Errorf("the port is published at %q, which is not a loopback address", out)
	}
	return out, nil
}

// log returns the container's log, or the reason why it is unavailable.
func (c *container) log(ctx context.Context) string {
	var out excerpt
	if err := c.compose(queryTimeout, "logs", "--no-color", "--no-log-prefix").run(context.WithoutCancel(ctx), &out, &out); err != nil {
		fmt.Fprintln(&out, "cannot read the log:", err)
	}
	return out.String()
}

// remove removes whatever exists of the container, its network and its volume.
func (c *container) remove(ctx context.Context) error {
	if _, err := c.compose(changeTimeout, "down", "--volumes", "--timeout", "1").output(context.WithoutCancel(ctx)); err != nil {
		return fmt.Errorf("run `docker compose --project-name %s down --volumes`, because the removal failed: %w", c.project, err)
	}
	return nil
}
