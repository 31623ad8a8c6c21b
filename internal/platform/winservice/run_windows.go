package winservice

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime/debug"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"

	"sluice.internal/sluice.git/internal/platform/logfile"
)

// Program runs a node until ctx ends, and then drains it. It calls the serving callback when the
// node accepts clients.
type Program func(ctx context.Context, log io.Writer, serving func(Node)) error

// Event IDs in the Application log.
const (
	eventStarted = 1
	eventStopped = 2
	eventFailed  = 3
	eventLogging = 4
)

const (
	maxLogSize = 20 << 20
	oldLogs    = 9
	flushTime  = 5 * time.Second
)

// Run connects to the service manager, which must have started this process, and runs p.
func (s Service) Run(version string, p Program) error {
	err := svc.Run(s.Name, handler{s, version, p})
	if errors.Is(err, windows.ERROR_FAILED_SERVICE_CONTROLLER_CONNECT) {
		return errors.New("only Windows can run this command; use sluice service start, or sluice serve for the foreground")
	}
	return err
}

type handler struct {
	Service
	version string
	program Program
}

// Execute implements svc.Handler. Windows may end the process as soon as it returns.
func (h handler) Execute(_ []string, changes <-chan svc.ChangeRequest, status chan<- svc.Status) (ownCode bool, exitCode uint32) {
	if err := h.captureCrashes(); err != nil {
		h.event((*eventlog.Log).Warning, eventLogging, "a crash will not be recorded: "+err.Error())
	}
	log := logfile.Open(h.LogFile(), maxLogSize, oldLogs, func(problem string) { h.event((*eventlog.Log).Warning, eventLogging, problem) })
	done := make(chan struct{})
	defer close(done)
	stopped, err := supervise(func(ctx context.Context, serving func(Node)) error {
		return h.program(ctx, log, func(n Node) {
			h.forgetFailure()
			serving(n)
			h.event((*eventlog.Log).Info, eventStarted, fmt.Sprintf("Sluice %s started. Its log is %s.", h.version, h.LogFile()))
		})
	}, translate(changes, done), func(p progress) { status <- p.status() })
	switch {
	case err == nil:
		h.event((*eventlog.Log).Info, eventStopped, "Sluice stopped.")
	case stopped:
		fmt.Fprintln(log, "sluice:", err)
		h.event((*eventlog.Log).Warning, eventStopped, "Sluice did not stop cleanly: "+h.recordFailure(err))
	default:
		fmt.Fprintln(log, "sluice:", err)
		h.event((*eventlog.Log).Error, eventFailed, "Sluice failed: "+h.recordFailure(err))
	}
	select {
	case <-log.Close():
	case <-time.After(flushTime):
	}
	if err != nil && !stopped {
		return true, 1
	}
	return false, 0
}

func (h handler) captureCrashes() error {
	f, err := h.openCrashFile()
	if err != nil {
		return err
	}
	defer f.Close()
	return debug.SetCrashOutput(f, debug.CrashOptions{})
}

// event writes to the event log. There is nowhere to report a failure to do so.
func (h handler) event(write func(*eventlog.Log, uint32, string) error, id uint32, text string) {
	const maxText = 30000 // ReportEvent rejects more than 31,839 characters
	if log, err := eventlog.Open(h.Name); err == nil {
		_ = write(log, id, text[:min(len(text), maxText)])
		_ = log.Close()
	}
}

// translate passes on the service manager's requests until done is closed. An interrogation needs
// no response, because every change of status is reported.
func translate(changes <-chan svc.ChangeRequest, done <-chan struct{}) <-chan request {
	meanings := map[svc.Cmd]request{svc.Stop: stopRequest, svc.PreShutdown: stopRequest, svc.Shutdown: stopRequest, svc.ParamChange: reloadRequest}
	requests := make(chan request)
	go func() {
		for {
			select {
			case c := <-changes:
				if r, ok := meanings[c.Cmd]; ok {
					select {
					case requests <- r:
					case <-done:
					}
				}
			case <-done:
				return
			}
		}
	}()
	return requests
}

func (p progress) status() svc.Status {
	s := svc.Status{CheckPoint: p.checkpoint, WaitHint: milliseconds(p.waitHint)}
	switch p.phase {
	case starting:
		s.State, s.Accepts = svc.StartPending, svc.AcceptStop
	case running:
		s.State, s.Accepts = svc.Running, svc.AcceptStop|svc.AcceptPreShutdown|svc.AcceptShutdown|svc.AcceptParamChange
	case stopping:
		s.State = svc.StopPending
	}
	return s
}

func milliseconds(d time.Duration) uint32 { return uint32(min(d.Milliseconds(), math.MaxInt32)) }
