package winservice

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/mgr"
)

// Installed is a service that is registered with the service manager.
type Installed struct {
	Service
	Program string
	handle  *mgr.Service
}

// ErrNotInstalled is returned by Open.
var ErrNotInstalled = errors.New("is not installed")

// Open finds a service. It refuses one that is not Sluice.
func Open(name string) (*Installed, error) {
	m, err := mgr.Connect()
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the service manager: %w", err)
	}
	defer func() { _ = m.Disconnect() }()
	handle, err := m.OpenService(name)
	if errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST) {
		return nil, fmt.Errorf("the service %s %w", name, ErrNotInstalled)
	} else if err != nil {
		return nil, fmt.Errorf("cannot open the service %s: %w", name, err)
	}
	i := &Installed{handle: handle}
	words, err := commandLine(handle)
	if err == nil {
		i.Program, i.Service, err = parseCommandLine(words)
	}
	if err != nil {
		i.Close()
		return nil, fmt.Errorf("service %s: %w", name, err)
	}
	return i, nil
}

func commandLine(s *mgr.Service) ([]string, error) {
	var buffer struct {
		windows.QUERY_SERVICE_CONFIG
		_ [8000]byte // space for the strings; the whole structure may be at most 8 KiB
	}
	var needed uint32
	if err := windows.QueryServiceConfig(s.Handle, &buffer.QUERY_SERVICE_CONFIG, uint32(unsafe.Sizeof(buffer)), &needed); err != nil {
		return nil, err
	}
	return windows.DecomposeCommandLine(windows.UTF16PtrToString(buffer.BinaryPathName))
}

// Close releases the handle of the service.
func (i *Installed) Close() { _ = i.handle.Close() }

// Start starts the service unless it is running, and waits until its node accepts clients.
func (i *Installed) Start(ctx context.Context) (wasRunning bool, err error) {
	failure := i.WatchFailure()
	status, err := i.await(ctx, func(s svc.Status) bool { return s.State != svc.StopPending })
	if err != nil || status.State == svc.Running {
		return err == nil, err
	}
	switch err = i.handle.Start(); {
	case errors.Is(err, windows.ERROR_ACCESS_DENIED):
		err = fmt.Errorf("%w %s must be able to run %s", err, i.Account(), i.Program)
	case err == nil, errors.Is(err, windows.ERROR_SERVICE_ALREADY_RUNNING):
		status, err = i.await(ctx, func(s svc.Status) bool { return s.State == svc.Running || s.State == svc.Stopped })
		if err != nil || status.State == svc.Running {
			return false, err
		}
		err = fmt.Errorf("see %s, and the Application and System logs in Event Viewer", i.LogFile())
	}
	if why := failure(); why != "" {
		err = errors.New(why)
	}
	return false, fmt.Errorf("the service %s failed to start: %w", i.Name, explain(err))
}

// Stop drains the node unless the service is stopped, and waits until its process has ended, so
// that the binary can be replaced. It calls the draining callback if there is anything to wait
// for.
func (i *Installed) Stop(ctx context.Context, draining func()) (wasRunning bool, err error) {
	status, err := i.handle.Query()
	if err != nil || status.State == svc.Stopped {
		return false, err
	}
	draining()
	if process, err := windows.OpenProcess(windows.SYNCHRONIZE, false, status.ProcessId); err == nil {
		defer func() {
			if status.State == svc.Stopped {
				_, _ = windows.WaitForSingleObject(process, milliseconds(closeTime))
			}
			_ = windows.CloseHandle(process)
		}()
	}
	var refused error
	status, err = i.await(ctx, func(s svc.Status) bool {
		if s.State != svc.StopPending && s.Accepts&svc.AcceptStop != 0 {
			_, refused = i.handle.Control(svc.Stop)
			if errors.Is(refused, windows.ERROR_SERVICE_CANNOT_ACCEPT_CTRL) || errors.Is(refused, windows.ERROR_SERVICE_NOT_ACTIVE) {
				refused = nil // the service's state has just changed
			}
		}
		return s.State == svc.Stopped || refused != nil
	})
	if refused != nil {
		return true, fmt.Errorf("cannot stop the service %s: %w", i.Name, refused)
	}
	return true, err
}

// Failed reports whether the stopped service ended with an error, after which Windows restarts it.
func (i *Installed) Failed() bool {
	s, err := i.handle.Query()
	code := windows.Errno(s.Win32ExitCode)
	return err == nil && (code == windows.ERROR_SERVICE_SPECIFIC_ERROR || code == windows.ERROR_PROCESS_ABORTED)
}

const (
	statusPoll = 100 * time.Millisecond
	// maxSilence is how long the status may stay the same. The service reports every second.
	maxSilence = 2 * time.Minute
)

// await polls the status until done returns true.
func (i *Installed) await(ctx context.Context, done func(svc.Status) bool) (svc.Status, error) {
	var last svc.Status
	for changed := time.Now(); ; {
		status, err := i.handle.Query()
		if err != nil || done(status) {
			return status, err
		}
		if status != last {
			last, changed = status, time.Now()
		} else if time.Since(changed) > maxSilence {
			return status, fmt.Errorf("the service %s (process %d) has not responded for %v; see %s", i.Name, status.ProcessId, maxSilence, i.LogFile())
		}
		select {
		case <-ctx.Done():
			return status, fmt.Errorf("interrupted; the service %s continues to start or stop", i.Name)
		case <-time.After(statusPoll):
		}
	}
}
