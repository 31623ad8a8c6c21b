package txpool

import (
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

func TestAnalysisFollowsItsInputs(t *testing.T) {
	c, r, _, _ := aboutToSend(t)
	for name, tt := range map[string]struct {
		change  func()
		repeats bool
	}{
		"nothing":  {func() {}, false},
		"text":     {func() { r.msg.replaceText(tds.AppendUTF16(nil, "SELECT 3")) }, true},
		"settings": {func() { c.state.SetIsolation(statement.Serializable, time.Now()) }, true},
		"lookup":   {func() { r.waits.lookups++ }, true},
		"bucket":   {func() { c.settings = &Settings{Statements: c.settings.Statements} }, true},
	} {
		r.analysis.hasVerdict = false
		tt.change()
		r.analyze()
		if r.analysis.hasVerdict != tt.repeats {
			t.Errorf("%s has changed: analyzed again: %t", name, r.analysis.hasVerdict)
		}
	}
	if got := r.analysis.want.Level(); got != statement.Serializable {
		t.Errorf("the request wants isolation level %d", got)
	}
}

func TestNewAttemptForgetsTheLastOne(t *testing.T) {
	_, r, _, _ := aboutToSend(t)
	r.attempt.outsideDatabase, r.attempt.raisedError, r.resetAhead = true, true, true
	r.response.summary.Failed = true
	r.sendInstead(tds.AppendUTF16(nil, "SELECT 3"))
	r.newAttempt()
	if !reflect.ValueOf(r.attempt).IsZero() || r.response.summary.Failed {
		t.Errorf("the new attempt has %+v, and the response %+v", r.attempt, r.response.summary)
	}
	if !r.resetAhead {
		t.Error("the client's reset would never be acknowledged")
	}
}

func TestWaitIsShownUntilItsDeadline(t *testing.T) {
	c, r, _, _ := aboutToSend(t)
	c.conn.Host().Terms = func() (func(client.Client) client.Terms, uint64) { return nil, 0 }
	synctest.Test(t, func(t *testing.T) {
		metrics, begun, pauses := c.conn.Bucket().Metrics, time.Now(), 0
		over := func(paused bool) (bool, error) {
			if paused && metrics.WaitingOutsideQueue() == 1 {
				pauses++
			}
			return false, nil
		}
		err := r.wait(delay{reason: wait.ServerError, until: begun.Add(2500 * time.Millisecond), poll: time.Second, over: over})
		if took := time.Since(begun); !errors.Is(err, errExpired) || took != 2500*time.Millisecond || pauses != 3 {
			t.Errorf("%v after %v and %d counted pauses", err, took, pauses)
		}
		if metrics.WaitingOutsideQueue() != 0 || r.waits.reason != wait.ServerError.Text() {
			t.Errorf("%d requests still wait, and the trace has %q", metrics.WaitingOutsideQueue(), r.waits.reason)
		}
	})
}
