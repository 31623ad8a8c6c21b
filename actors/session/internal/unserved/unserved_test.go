package unserved

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

func TestDecide(t *testing.T) {
	type outcomes struct{ busy, outage, rejected, unfit Outcome }
	for name, tc := range map[string]struct {
		r    Request
		want outcomes
	}{
		"autocommit":               {Request{}, outcomes{Fail, Fail, Fail, Fail}},
		"autocommit, XACT_ABORT":   {Request{XactAbort: true}, outcomes{Fail, Fail, Fail, Fail}},
		"session state":            {Request{ChangesSession: true}, outcomes{Fail, Close, Fail, Fail}},
		"@@ERROR":                  {Request{ReadsError: true}, outcomes{Fail, Close, Fail, Fail}},
		"@@ERROR after a failure":  {Request{ReadsError: true, AfterFailure: true}, outcomes{Close, Close, Close, Close}},
		"bulk rows":                {Request{BulkRows: true}, outcomes{Close, Close, Close, Close}},
		"implicit":                 {Request{Transaction: Implicit}, outcomes{Fail, Wait, Fail, Fail}},
		"implicit, XACT_ABORT":     {Request{Transaction: Implicit, XactAbort: true}, outcomes{Wait, Wait, Fail, Fail}},
		"first statement":          {Request{Transaction: Empty}, outcomes{Fail, Wait, Fail, Fail}},
		"backlog of an outage":     {Request{Transaction: Empty, Extended: true}, outcomes{Wait, Wait, Fail, Fail}},
		"XACT_ABORT":               {Request{Transaction: Empty, XactAbort: true}, outcomes{Wait, Wait, Fail, Fail}},
		"started":                  {Request{Transaction: Started}, outcomes{Wait, Wait, Fail, Fail}},
		"started, @@ERROR":         {Request{Transaction: Started, ReadsError: true, AfterFailure: true}, outcomes{Wait, Wait, Close, Close}},
		"ignored, autocommit":      {Request{IgnoresErrors: true}, outcomes{Wait, Wait, Fail, Fail}},
		"ignored, session state":   {Request{IgnoresErrors: true, ChangesSession: true}, outcomes{Wait, Wait, Fail, Fail}},
		"ignored, implicit":        {Request{IgnoresErrors: true, Transaction: Implicit}, outcomes{Wait, Wait, Fail, Fail}},
		"ignored, first statement": {Request{IgnoresErrors: true, Transaction: Empty}, outcomes{Wait, Wait, Fail, Fail}},
		"ignored, started":         {Request{IgnoresErrors: true, Transaction: Started}, outcomes{Wait, Wait, Fail, Fail}},
	} {
		if got := (outcomes{decide(Busy, tc.r), decide(Outage, tc.r), decide(Rejected, tc.r), decide(Unfit, tc.r)}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
		if decide(Fatal, tc.r) != Close {
			t.Errorf("%s: the session survives a fatal error", name)
		}
		if s := Scope(tc.r); (s == wait.Always) != (tc.want.busy == Wait) || (s != wait.Never) != (tc.want.outage == Wait) {
			t.Errorf("%s: scope %d", name, s)
		}
	}
}

func TestEveryErrorIsClassified(t *testing.T) {
	check := func(err error, usually, inOutage Cause) {
		t.Helper()
		if CauseOf(Closing(err), false) != Fatal {
			t.Errorf("%v cannot close the connection", err)
		}
		if a, b := CauseOf(err, false), CauseOf(err, true); a != usually || b != inOutage {
			t.Errorf("%v: got %d and %d, want %d and %d", err, a, b, usually, inOutage)
		}
	}
	for _, cause := range refusal.All() {
		switch err := (&refusal.Error{Cause: cause}); {
		case cause == refusal.BackendUnavailable:
			check(err, Fatal, Outage)
		case slices.Contains([]refusal.Cause{50001, 50004, 50005, 50011, 50018, 50037, 50040}, cause):
			check(err, Busy, Busy)
		case slices.Contains([]refusal.Cause{50017, 50019, 50020, 50028, 50035, 50038, 50044, 50046, 50047, 50048}, cause):
			check(err, Unfit, Unfit)
		default:
			check(err, Fatal, Fatal)
		}
	}
	server := &tds.ServerError{Number: 911}
	check(server, Rejected, Rejected)
	check(&refusal.Error{Cause: refusal.BackendLost, Err: server}, Fatal, Fatal)
	check(&backend.LoginError{Errors: []*tds.ServerError{server}}, Fatal, Outage)
	check(errors.New("unknown"), Fatal, Fatal)
}

func TestAfterWait(t *testing.T) {
	type outcomes struct{ busy, outage Outcome }
	for name, tc := range map[string]struct {
		r    Request
		want outcomes
	}{
		"autocommit":                 {Request{IgnoresErrors: true}, outcomes{Fail, Fail}},
		"autocommit, session state":  {Request{ChangesSession: true}, outcomes{Fail, Close}},
		"transaction, session state": {Request{Transaction: Started, ChangesSession: true}, outcomes{Fail, Fail}},
		"XACT_ABORT":                 {Request{Transaction: Started, XactAbort: true}, outcomes{Fail, Fail}},
		"@@ERROR after a failure":    {Request{Transaction: Started, ReadsError: true, AfterFailure: true}, outcomes{Close, Close}},
		"bulk rows":                  {Request{Transaction: Started, BulkRows: true}, outcomes{Close, Close}},
	} {
		if got := (outcomes{AfterWait(Busy, tc.r), AfterWait(Outage, tc.r)}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestEveryMarkIsPassedWithItsCause(t *testing.T) {
	causes := map[error]string{nil: "canceled", &backend.LoginError{}: "50003"}
	for _, cause := range refusal.All() {
		causes[&refusal.Error{Cause: cause}] = cause.String()
	}
	var none *Mark
	for err, why := range causes {
		if got := Import(none.After(Skip{Action: &Action{Writes: true}, Err: err}).Export()); !strings.Contains(got.Why(), why) {
			t.Errorf("got %s, want %s", got.Why(), why)
		}
	}
	if Import(none.Export()) != nil || Import(&passed.Incomplete{Cause: 59999}) == nil {
		t.Error("passing has set or cleared a mark")
	}
}
