package winservice

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
	"golang.org/x/sys/windows/svc/eventlog"
	"golang.org/x/sys/windows/svc/mgr"
)

// minPreshutdown is the minimum time that Windows waits for the service at system shutdown. It
// leaves room to raise shutdown_timeout later, and costs nothing, because the service limits its
// own shutdown time.
const minPreshutdown = 3 * time.Minute

// Install registers the service to run program. It returns the settings that the service manager
// does not support.
func (s Service) Install(program string, drainTime time.Duration) (warnings []string, err error) {
	m, err := mgr.Connect()
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the service manager: %w", err)
	}
	defer func() { _ = m.Disconnect() }()
	service, err := m.CreateService(s.Name, program, mgr.Config{
		DisplayName: s.Name, Description: "Connection-pooling proxy for Microsoft SQL Server",
		StartType: mgr.StartAutomatic, ErrorControl: mgr.ErrorNormal, ServiceStartName: s.Account(),
	}, s.arguments()...)
	if err != nil {
		return nil, fmt.Errorf("cannot create the service %s: %w", s.Name, explain(err))
	}
	i := &Installed{Service: s, Program: program, handle: service}
	defer i.Close()
	if warnings, err = i.Configure(drainTime); err != nil {
		return nil, errors.Join(err, service.Delete())
	}
	return warnings, nil
}

// Configure sets how Windows restarts the service and waits for it, and registers the event source.
func (i *Installed) Configure(drainTime time.Duration) (warnings []string, err error) {
	change := func(level, value uint32) error { // each of these structures has a single DWORD
		return windows.ChangeServiceConfig2(i.handle.Handle, level, (*byte)(unsafe.Pointer(&value)))
	}
	// The delays grow, so that a node that crashes at each start does not fill the event log.
	var restarts []mgr.RecoveryAction
	for _, delay := range []time.Duration{time.Second, 5 * time.Second, 15 * time.Second} { // the last delay repeats
		restarts = append(restarts, mgr.RecoveryAction{Type: mgr.ServiceRestart, Delay: delay})
	}
	for _, setting := range []struct {
		name string
		err  error
	}{
		{"restart after a crash", i.handle.SetRecoveryActions(restarts, uint32(time.Hour/time.Second))},
		{"restart after an error", i.handle.SetRecoveryActionsOnNonCrashFailures(true)},
		{"the preshutdown timeout", change(windows.SERVICE_CONFIG_PRESHUTDOWN_INFO, milliseconds(max(drainTime+closeTime, minPreshutdown)))},
		// With a service SID, the file permissions still apply if the service is given another account.
		{"the service SID", change(windows.SERVICE_CONFIG_SERVICE_SID_INFO, windows.SERVICE_SID_TYPE_UNRESTRICTED)},
	} {
		if errors.Is(setting.err, windows.ERROR_INVALID_LEVEL) {
			warnings = append(warnings, "this service manager does not support "+setting.name)
		} else if setting.err != nil {
			return nil, fmt.Errorf("cannot configure %s: %w", setting.name, explain(setting.err))
		}
	}
	// Package eventlog has no sentinel error for a source that already exists.
	if err := eventlog.InstallAsEventCreate(i.Name, eventlog.Info|eventlog.Warning|eventlog.Error); err != nil && !strings.HasSuffix(err.Error(), "already exists") {
		return nil, fmt.Errorf("cannot register the event source: %w", err)
	}
	return warnings, nil
}

// Uninstall removes the stopped service and its event source.
func (i *Installed) Uninstall() error {
	if err := i.handle.Delete(); err != nil {
		return fmt.Errorf("cannot remove the service %s: %w", i.Name, explain(err))
	}
	if err := eventlog.Remove(i.Name); err != nil && !errors.Is(err, registry.ErrNotExist) {
		return fmt.Errorf("the service was removed, but not its event source: %w", err)
	}
	return nil
}

// explain adds the usual remedy to an error of the service manager.
func explain(err error) error {
	switch {
	case errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE):
		return fmt.Errorf("%w Close the Services console and Task Manager, so that Windows can finish removing it", err)
	case errors.Is(err, windows.ERROR_SERVICE_LOGON_FAILED):
		return fmt.Errorf(`%w The policy "Log on as a service" must include NT SERVICE\ALL SERVICES`, err)
	}
	return err
}
