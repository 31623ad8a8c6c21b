package inspect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/retry"
)

// ErrNotAsked means that no query for blockers was sent, for a reason that is routine or that Status reports.
var ErrNotAsked = errors.New("this node cannot ask the server now")

// ServerConn is a connection that knows its server.
type ServerConn interface {
	storedcode.Conn
	// ServerAddress returns the server's IP address and port.
	ServerAddress() string
}

// AskBlockers asks the server which sessions wait for locks. It runs between rounds, but not at their pace, because it
// must also work while a scan of the locks is slow. If the server has not passed the self-test, it starts that instead.
func (in *Inspector) AskBlockers(ctx context.Context) (*blocking.Answer, error) {
	if !in.Enabled() || in.options.ConnectNow == nil || in.checkPreconditions() != nil {
		return nil, ErrNotAsked
	}
	if err := in.recentBlockersFailure(); err != nil {
		return nil, err
	}
	in.connection.acquire()
	defer in.connection.release()
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := in.options.ConnectNow(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Release()
	if in.lastTestedServer == "" {
		in.requestSelfTest()
		return nil, fmt.Errorf("%w: inspection's self-test has not passed", ErrNotAsked)
	}
	a, server, err := ReadLockWaits(func(q storedcode.Query) ([]string, error) { return in.send(conn, q) })
	if err == nil && server != in.lastTestedServer {
		err = errOtherServer
	}
	in.recordBlockersResult(err)
	if err != nil {
		if refutesSelfTest(err) {
			in.distrustServer(err)
		}
		return nil, err
	}
	a.Scope.Address = conn.ServerAddress()
	return a, nil
}

// recentBlockersFailure returns the error of the last query for blockers while the pause after it lasts, or nil.
func (in *Inspector) recentBlockersFailure() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.blockersGate.Err(time.Now())
}

func (in *Inspector) recordBlockersResult(err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if err == nil {
		in.blockersGate = retry.Pacer{}
		return
	}
	in.blockersGate.Failed(err, time.Now(), maxBackoff)
}

// requestSelfTest starts a round even if no question is pending.
func (in *Inspector) requestSelfTest() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.selfTestWanted = true
	in.schedule()
}

// distrustServer makes the next round repeat the self-test. The caller has acquired the connection.
func (in *Inspector) distrustServer(cause error) {
	in.testedServer = ""
	if refutesSelfTest(cause) {
		in.lastTestedServer = ""
	}
}

// refutesSelfTest reports whether an error shows that an earlier self-test no longer applies. A timeout does not.
func refutesSelfTest(err error) bool {
	return errors.Is(err, ErrPermission) || errors.Is(err, errSelfTest) || errors.Is(err, errOtherServer)
}

// semaphore is a mutex that may be held during I/O, also in virtual time.
type semaphore chan struct{}

func (s semaphore) acquire() { s <- struct{}{} }
func (s semaphore) release() { <-s }
