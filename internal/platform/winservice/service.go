// Package winservice installs and controls the Windows service, and runs a node as that service.
package winservice

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
)

// Service is an instance of the Windows service.
type Service struct {
	Name string
	Dir  string // absolute path of the configuration directory
}

// StateDir returns the default of limits.state_dir.
func (s Service) StateDir() string { return filepath.Join(s.Dir, "state") }

// LogDir returns the directory of the log.
func (s Service) LogDir() string { return filepath.Join(s.Dir, "logs") }

// LogFile returns the path of the node's log.
func (s Service) LogFile() string { return filepath.Join(s.LogDir(), "sluice.log") }

// crashFile returns the path of the file for the Go runtime's report of a panic.
func (s Service) crashFile() string { return filepath.Join(s.LogDir(), "crash.log") }

// errorFile returns the path of the file with the error that last ended the service. The
// service manager keeps only a number.
func (s Service) errorFile() string { return filepath.Join(s.LogDir(), "last-error.txt") }

// Account returns the virtual account that the service runs as.
func (s Service) Account() string { return `NT SERVICE\` + s.Name }

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,79}$`)

// CheckName returns an error unless name is valid as a service, an account and an event source.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("--name %q: use at most 80 letters, digits, periods, hyphens and underscores", name)
	}
	return nil
}

// arguments returns the command-line arguments with which the service manager starts the binary.
func (s Service) arguments() []string {
	return []string{"service", "run", "--name", s.Name, "--dir", s.Dir}
}

var errForeign = errors.New("it was not installed by sluice service install; choose another --name")

// parseCommandLine returns the binary and the service that a registered command line runs.
func parseCommandLine(words []string) (program string, s Service, err error) {
	if len(words) == 1+len(s.arguments()) {
		if s = (Service{Name: words[4], Dir: words[6]}); slices.Equal(words[1:], s.arguments()) {
			return words[0], s, nil
		}
	}
	return "", Service{}, errForeign
}
