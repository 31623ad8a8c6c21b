package kerberos

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// problemRetention is how long a failure is reported if nothing asks for that ticket again.
const problemRetention = 5 * time.Minute

// lastProblem is the latest failure to obtain a ticket that was not the user's fault.
type lastProblem struct{ atomic.Pointer[problem] }

type problem struct {
	cause Cause
	spn   string
	at    time.Time
}

// record stores the failure of a ticket request for spn, unless the user's account or ticket caused
// it. A successful request clears the stored failure if that was for the same SPN.
func (l *lastProblem) record(spn string, err error) {
	switch cause := CauseOf(err); cause {
	case "":
		if p := l.Load(); p != nil && p.spn == spn {
			l.CompareAndSwap(p, nil)
		}
	case Disabled, Sensitive, Expired:
	default:
		l.Store(&problem{cause, spn, time.Now()})
	}
}

// renew notes that the latest failure persists.
func (l *lastProblem) renew() {
	if p := l.Load(); p != nil {
		l.CompareAndSwap(p, &problem{p.cause, p.spn, time.Now()})
	}
}

// Problem describes a recent failure of the KDC or of the setup, or returns "". It names no user.
func (a *Account) Problem() string {
	s := a.settings.Load()
	p := s.problem.Load()
	if p == nil || time.Since(p.at) >= problemRetention {
		return ""
	}
	return fmt.Sprintf("%s got no ticket for %s (%s); run sluice check --connect", s.Keytab, p.spn, strings.ReplaceAll(string(p.cause), "_", " "))
}
