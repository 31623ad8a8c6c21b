package rig

import (
	"context"
	_ "embed"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// A hypervisor suspends a machine together with its clocks. A process's clock cannot be stopped, so
// Build gives nodes a clock that subtracts a duration stored in a file.

//go:embed testdata/clock_linux.go
var clockSource []byte

const (
	clockPackage      = "sluice.internal/sluice.git/cluster/fleet"
	clockFile         = "clock_linux.go"
	overlayFile       = "overlay.json"
	clockFileVariable = "RIG_HIDDEN_TIME" // environment variable with the path of a node's clock file
)

// withClock writes the files for building with the stoppable clock to dir, and returns the build flags.
func withClock(ctx context.Context, dir string) ([]string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", clockPackage).Output()
	if err != nil {
		return nil, fmt.Errorf("looking for the node's clock: %w", err)
	}
	replaced := filepath.Join(strings.TrimSpace(string(out)), clockFile)
	if _, err := os.Stat(replaced); err != nil {
		return nil, err
	}
	source, overlay := filepath.Join(dir, clockFile), filepath.Join(dir, overlayFile)
	text, err := json.Marshal(map[string]map[string]string{"Replace": {replaced: source}})
	if err != nil {
		return nil, err
	}
	return []string{"-overlay", overlay}, errors.Join(os.WriteFile(source, clockSource, 0o600), os.WriteFile(overlay, text, 0o600))
}

// machineClock tracks how long a node's machine has been suspended.
type machineClock struct {
	path         string
	suspendedFor time.Duration
	stopped      time.Time
}

// write stores the total suspended time in the clock file. It overwrites the file in place, because
// nodes map the file into memory. The file survives a node's restart, as a machine's clock does.
func (c *machineClock) write() error {
	f, err := os.OpenFile(c.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(c.suspendedFor)), 0)
	return errors.Join(err, f.Close())
}

// resume adds the suspension to the clock file. Call it before the processes continue.
func (c *machineClock) resume() error {
	c.suspendedFor += time.Since(c.stopped)
	return c.write()
}
