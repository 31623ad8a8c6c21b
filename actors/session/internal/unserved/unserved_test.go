package unserved

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/internal/pooling/passed"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

func TestDecide(t *testing.T) {
	type outcomes struct{ busy, outage, rejected, unfit Outcome }
	for name, tc := range map[string]struct {
		r    Request
		want outcomes
	}{
		"autocommit":               {Request{Writes: true}, outcomes{Fail, Fail, Fail, Fail}},
		"autocommit, XACT_ABORT":   {Request{Writes: true, XactAbort: true}, outcomes{Fail, Fail, Fail, Fail}},
		"session state":            {Request{ChangesSession: true}, outcomes{Fail, Close, Fail, Fail}},
		"@@ERROR":                  {Request{ReadsError: true}, outcomes{Fail, Close, Fail, Fail}},
		"@@ERROR after a failure":  {Request{ReadsError: true, AfterFailure: true}, outcomes{Close, Close, Close, Close}},
		"bulk rows":                {Request{BulkRows: true}, outcomes{Close, Close, Close, Close}},
		"implicit":                 {Request{Transaction: Implicit, Writes: true}, outcomes{Fail, Wait, Fail, Fail}},
		"implicit, XACT_ABORT":     {Request{Transaction: Implicit, Writes: true, XactAbort: true}, outcomes{Wait, Wait, Close, Fail}},
		"first statement":          {Request{Transaction: Empty, Writes: true}, outcomes{Fail, Wait, Fail, Fail}},
		"backlog of an outage":     {Request{Transaction: Empty, Extended: true}, outcomes{Wait, Wait, Fail, Fail}},
		"XACT_ABORT, read":         {Request{Transaction: Empty, XactAbort: true}, outcomes{Wait, Wait, Close, Close}},
		"XACT_ABORT, write":        {Request{Transaction: Empty, Writes: true, XactAbort: true}, outcomes{Wait, Wait, Close, Close}},
		"started, read":            {Request{Transaction: Started}, outcomes{Wait, Wait, Fail, Fail}},
		"started, write":           {Request{Transaction: Started, Writes: true}, outcomes{Wait, Wait, Close, Fail}},
		"started, @@ERROR":         {Request{Transaction: Started, ReadsError: true, AfterFailure: true}, outcomes{Wait, Wait, Close, Close}},
		"ignored, autocommit":      {Request{IgnoresErrors: true, Writes: true}, outcomes{Fail, Fail, Fail, Fail}},
		"ignored, session state":   {Request{IgnoresErrors: true, ChangesSession: true}, outcomes{Wait, Wait, Close, Close}},
		"ignored, implicit":        {Request{IgnoresErrors: true, Transaction: Implicit}, outcomes{Wait, Wait, Close, Close}},
		"ignored, first statement": {Request{IgnoresErrors: true, Transaction: Empty}, outcomes{Wait, Wait, Close, Close}},
		"ignored, started":         {Request{IgnoresErrors: true, Transaction: Started}, outcomes{Wait, Wait, Close, Close}},
	} {
		if got := (outcomes{Decide(Busy, tc.r), Decide(Outage, tc.r), Decide(Rejected, tc.r), Decide(Unfit, tc.r)}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
		if Decide(Fatal, tc.r) != Close {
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
		case slices.Contains([]refusal.Cause{50017, 50019, 50020, 50028, 50035, 50038}, cause):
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
	type outcomes struct{ state, work, nothing Outcome }
	for name, tc := range map[string]struct {
		r    Request
		want outcomes
	}{
		"autocommit":             {Request{}, outcomes{Close, Close, Fail}},
		"autocommit, XACT_ABORT": {Request{XactAbort: true}, outcomes{Close, Close, Fail}},
		"implicit":               {Request{Transaction: Implicit}, outcomes{Close, FailAndMark, Fail}},
		"first statement":        {Request{Transaction: Empty}, outcomes{Close, FailAndMark, Fail}},
		"started":                {Request{Transaction: Started}, outcomes{Close, FailAndMark, Fail}},
		"XACT_ABORT":             {Request{Transaction: Started, XactAbort: true}, outcomes{Close, Close, Close}},
		"@@ERROR":                {Request{Transaction: Started, ReadsError: true}, outcomes{Close, Close, Close}},
		"bulk rows":              {Request{Transaction: Started, BulkRows: true}, outcomes{Close, Close, Close}},
	} {
		if got := (outcomes{AfterWait(tc.r, State), AfterWait(tc.r, Work), AfterWait(tc.r, Nothing)}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestEveryMarkIsPassedWithItsCause(t *testing.T) {
	marks := map[Mark]string{Canceled: "canceled", Refused(&backend.LoginError{}): "50003"}
	for _, cause := range refusal.All() {
		marks[Refused(&refusal.Error{Cause: cause})] = cause.String()
	}
	for m, why := range marks {
		for _, flags := range []Mark{0, Restartable, Savepoints, UnsentWrite, NothingToStore} {
			if got := Import((m | flags).Export()); got != m|flags || m.has(flags) || !strings.Contains(got.Why(), why) {
				t.Errorf("%s with flags %b: got %b, %s", why, flags, got, got.Why())
			}
		}
	}
	if Import(Mark(0).Export()).Set() || !Import(&passed.Incomplete{Cause: 59999}).Set() {
		t.Error("passing has set or cleared a mark")
	}
}
