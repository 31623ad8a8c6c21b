package session

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

func (e *erring) expectHealthy() {
	e.t.Helper()
	if status := e.governor.Gauges.ServerError.Recent(time.Now()); status != "" {
		e.t.Errorf("the bucket is failing: %s", status)
	}
}

// That no other client fails does not show that the server works.
func TestLoneClientWaitsOutServerErrors(t *testing.T) {
	for name, failure := range serverFailures {
		t.Run(name, virtual(func(t *testing.T) {
			e := startErring(t, 2)
			e.setIgnoresErrors(true)
			c := e.clients(1)[0]
			e.closeBackends()
			e.fail(failure.rule)
			mustBegin(t, c)
			p := e.send(c, checkSetting)
			pause(retry.Limit + 10*time.Second)
			e.expectReported(failure.number)
			e.recover()
			e.expectSuccess(p)
		}))
	}
}

// The error's class shows that the client's settings are at fault, so no other client is needed as evidence.
func TestRejectedSettingsEndTheWait(t *testing.T) {
	for name, extended := range map[string]bool{"extended wait": true, "long queue timeout": false} {
		t.Run(name, virtual(func(t *testing.T) {
			e := startErring(t, 2)
			e.setIgnoresErrors(true)
			if !extended {
				e.node.srv.Routing.Load().Buckets["b1"].Transaction.QueueTimeout = time.Hour
			}
			c := e.client("", 0, "SET LOCK_TIMEOUT 7")
			e.closeBackends()
			e.fail(func(_ tds.Message, text string) int32 {
				if strings.Contains(text, "LOCK_TIMEOUT") {
					return badLanguage
				}
				return 0
			})
			if extended {
				mustBegin(t, c)
			}
			p := e.send(c, "SELECT 1")
			pause(time.Second)
			e.expectHealthy()
			pause(retry.Limit + 2*time.Second)
			e.recover()
			e.expectError(p, badLanguage, retry.Limit)
		}))
	}
}

func TestWaitAfterAFailedSetupIsShown(t *testing.T) {
	inVirtualTime(t, testWaitAfterAFailedSetupIsShown)
}

func testWaitAfterAFailedSetupIsShown(t *testing.T) {
	e := startErring(t, 2)
	c := e.clients(1)[0]
	e.closeBackends()
	e.fail(serverFailures["settings"].rule)
	p := e.send(c, checkSetting)
	const waited = 3 * time.Second
	pause(waited)
	metrics := e.node.srv.Routing.Load().Buckets["b1"].Metrics
	found, _ := e.node.srv.Find("", ByWait, 1, nil)
	w := found[0].Wait
	if w.For != WaitBackend || w.Reason != wait.ServerError || w.Why == "" || w.Time < waited || metrics.WaitingOutsideQueue() != 1 {
		t.Errorf("%d requests wait; the client has %+v", metrics.WaitingOutsideQueue(), w)
	}
	e.recover()
	e.expectSuccess(p)
	if got := metrics.WaitingOutsideQueue(); got != 0 {
		t.Errorf("%d requests still wait", got)
	}
}
