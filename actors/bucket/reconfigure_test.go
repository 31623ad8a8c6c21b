package bucket

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

var reloadQueue = QueueSettings{Timeout: 3 * time.Minute, LoginWait: 10 * time.Second, MaxSize: 10}

func (r *rig) pointAt(address string) {
	_ = r.gov.Tell(Configure{Settings: Settings{Limit: 4, MaxParallelLogins: 8}, Queue: reloadQueue, Target: &backend.Target{Address: address}, Recycle: true})
	synctest.Wait()
}

// askConnected sends the requests of n connected clients in autocommit mode.
func (r *rig) askConnected(n int) (all []*sess) {
	for range n {
		all = append(all, r.askExtended(wait.Never))
	}
	return all
}

func TestConnectedClientsOutlastAMistakenReload(t *testing.T) {
	failed := func(stage backend.Stage, err error) error {
		return &backend.DialError{Stage: stage, Address: "new:1433", Err: err}
	}
	for name, mistake := range map[string]error{
		"closed port":   failed(backend.StageConnect, errors.New("connection refused")),
		"other service": failed(backend.StagePreLogin, errors.New("not TDS")),
		"certificate":   failed(backend.StageTLS, &tls.CertificateVerificationError{Err: errors.New("unknown authority")}),
		"no encryption": failed(backend.StagePreLogin, backend.ErrNoEncryption),
		"still starts":  &backend.LoginError{Errors: []*tds.ServerError{{Number: 18401}}},
	} {
		for _, alreadyWait := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, Settings{Limit: 4}, reloadQueue)
				defer r.end()
				r.askExtended(wait.Never).mustBeServed().release(Broken)
				var waiters []*sess
				if alreadyWait {
					r.srv.refuse.Store(new(error(&backend.DialError{Address: "db:1433", Err: errors.New("connection refused")})))
					waiters = r.askConnected(10)
					<-time.After(time.Second)
				}
				r.srv.refuse.Store(&mistake)
				r.pointAt("new:1433")
				waiters = append(waiters, r.askConnected(10-len(waiters))...)
				<-time.After(time.Minute)

				login, start, before := r.session(16), time.Now(), r.srv.logins.Load()
				login.ask("bob", "p")
				if g := login.wait(); !errors.Is(g.Err, mistake) || time.Since(start) > r.srv.login {
					t.Errorf("%s: a login got %v after %v", name, g.Err, time.Since(start))
				}
				<-time.After(10 * time.Second)
				if n := r.srv.logins.Load() - before; n > 20 {
					t.Errorf("%s: %d attempts in ten seconds", name, n)
				}
				r.srv.refuse.Store(nil)
				r.pointAt("db:1433")
				for _, s := range waiters {
					s.mustBeServed().release(Unused)
				}
			})
		}
	}
}

// The server's certificate can also change without a reload.
func TestRejectedCertificateIsAnOutageOnlyForConnectedClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 4}, reloadQueue)
		defer r.end()
		r.askExtended(wait.Never).mustBeServed().release(Broken)
		expired := error(&backend.DialError{Stage: backend.StageTLS, Address: "db:1433", Err: &tls.CertificateVerificationError{Err: errors.New("expired")}})
		r.srv.refuse.Store(&expired)
		start, connected, login := time.Now(), r.askExtended(wait.Never), r.session(16)
		<-time.After(time.Second)
		login.ask("bob", "p")
		if g := login.wait(); !errors.Is(g.Err, expired) || time.Since(start) > time.Second+r.srv.login {
			t.Errorf("the login got %v after %v", g.Err, time.Since(start))
		}
		if g := connected.wait(); !errors.Is(g.Err, expired) || time.Since(start) < reloadQueue.Timeout {
			t.Errorf("the request got %v after %v", g.Err, time.Since(start))
		}
	})
}

func TestSilentAddressIsReportedAndAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 4}, reloadQueue, func(c *Config) {
			answer := c.dial
			c.dial = func(ctx context.Context, to *backend.Target, l *tds.Login7, k backend.Key) (*backend.Conn, error) {
				if to.Address == "db:1433" {
					return answer(ctx, to, l, k)
				}
				<-ctx.Done()
				return nil, &backend.DialError{Stage: backend.StageConnect, Address: to.Address, Err: context.Cause(ctx)}
			}
		})
		defer r.end()
		r.pointAt("typo:1433")
		waiters := r.askConnected(10)
		<-time.After(3500 * time.Millisecond)
		if why := r.metrics.Gauges.Failure.Load(); why == nil || !strings.Contains(*why, "typo:1433") {
			t.Error("the silent address is not reported")
		}
		r.pointAt("db:1433")
		start := time.Now()
		for _, s := range waiters {
			s.mustBeServed().release(Unused)
		}
		if r.metrics.Gauges.Failure.Load() != nil || time.Since(start) > silentTicks*tickInterval {
			t.Errorf("the correction took %v, or the failure is still reported", time.Since(start))
		}
	})
}

func TestExtendedWaitHasNoLimitWithIgnoresErrors(t *testing.T) {
	for _, outage := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Settings{Limit: 1}, reloadQueue)
			defer r.end()
			holder := r.askExtended(wait.Never).mustBeServed()
			if outage {
				r.srv.refuse.Store(new(error(&backend.DialError{Address: "db:1433", Err: errors.New("connection refused")})))
				holder.release(Broken)
			}
			first, cleared, last := r.askExtended(wait.Always), r.askExtended(wait.Always), r.askExtended(wait.Always)
			<-time.After(4 * time.Minute)
			for _, s := range []*sess{first, cleared, last} {
				s.ignoresErrors.Store(true)
			}
			<-time.After(time.Hour)
			cleared.ignoresErrors.Store(false)
			start := time.Now()
			g := cleared.wait()
			if cause := causeOf(g.Err); cause != refusal.QueueTimeout && cause != refusal.BackendUnavailable || (time.Since(start)-wait.ExtensionLimit).Abs() > 2*time.Second {
				t.Errorf("without the setting: %v after %v", g.Err, time.Since(start))
			}
			r.srv.refuse.Store(nil)
			if !outage {
				holder.release(Unused)
			}
			first.mustBeServed().release(Unused)
			last.mustBeServed()
		})
	}
}
