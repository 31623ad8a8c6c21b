package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

// transcript has the responses of a scenario's steps, up to the first step that got no response.
type transcript struct {
	responses []response
	err       error // why the next step got no response
}

// playDirectly runs the scenario on direct connections, and retries after transient failures. If the
// scenario is skipped or the retries run out, the cause is in t.err and err is nil, so the run can
// continue.
func (sc scenario) playDirectly(ctx context.Context, s Server, o Options) (t transcript, err error) {
	if sc.tds71 && s.TLS.Mode == configs.BackendTLSStrict {
		return transcript{err: skipError(skipTDS71Strict)}, nil
	}
	o.retry(ctx, func() bool {
		err = withObjects(ctx, s, o, sc.objects, func(s Server) error {
			t, err = sc.play(ctx, s, o)
			if sc.tds71 && err != nil && !transient(err) {
				return skipError(fmt.Sprintf(skipTDS71LoginFailed, err))
			}
			return err
		})
		return transient(cmp.Or(err, t.err))
	})
	if errors.As(err, new(skipError)) || transient(err) {
		return transcript{err: err}, nil
	}
	return t, err
}

// play runs the scenario's steps. It returns an error only if a login fails.
func (sc scenario) play(ctx context.Context, s Server, o Options) (transcript, error) {
	var t transcript
	version := tds.V74
	if sc.tds71 {
		version = tds.V71
	}
	players := make([]player, sc.clients)
	defer func() {
		for _, p := range players {
			if p.client != nil {
				p.close()
			}
		}
	}()
	for _, st := range sc.steps {
		p := &players[st.client]
		if st.send == nil {
			p.close()
			p.client = nil
		}
		if p.client == nil {
			var err error
			if p.client, err = dial(ctx, s, version, o.Timeout); err != nil {
				return t, err
			}
		}
		var r response
		if st.send != nil {
			r = st.send(p)
		}
		t.err = p.err
		if t.err != nil {
			break
		}
		t.responses = append(t.responses, r)
	}
	return t, nil
}

// compare plays the scenario through a temporary node in front of s, and compares the
// responses with those of the direct run. It returns an error if the run cannot continue.
func (sc scenario) compare(ctx context.Context, s Server, o Options, mode configs.PoolingMode, direct transcript) (Result, error) {
	r := Result{
		ID: fmt.Sprintf("%s-pooling-%s", mode, sc.id), Title: fmt.Sprintf("%s: same results in %s pooling", sc.title, mode),
		Consequence: "Applications that use this feature get different results through Sluice.", remedy: noSharing,
	}
	if mode == configs.PoolingTransaction {
		r.remedy = featureInSessionPooling
	}
	for _, response := range direct.responses {
		if len(response.errors) > 0 {
			return r.with(Skipped, fmt.Sprintf("the server rejected the direct run with error %d: %q", response.errors[0].Number, response.errors[0].Text)), nil
		}
	}
	if errors.As(direct.err, new(skipError)) {
		return r.orSkipped(direct.err)
	}
	if direct.err != nil {
		r = r.incomplete("the direct run", direct.err)
		r.needsRetry = false // playDirectly has already retried
		return r, nil
	}
	// Every run gets new objects, so that it starts from the same data.
	err := withObjects(ctx, s, o, sc.objects, func(s Server) (err error) {
		r, err = sc.playPooled(ctx, s, o, mode, direct, r)
		return err
	})
	return r.orSkipped(err)
}

// playPooled plays the scenario through a node and completes r.
func (sc scenario) playPooled(ctx context.Context, s Server, o Options, mode configs.PoolingMode, direct transcript, r Result) (Result, error) {
	limit := sc.clients
	if mode == configs.PoolingTransaction {
		limit = sc.poolSize
	}
	n, front, err := startNode(s, o, mode, limit)
	if err != nil {
		return r, fmt.Errorf("cannot start a temporary node: %w", err)
	}
	defer n.Drain()
	pooled, err := sc.play(ctx, front, o)
	if err != nil {
		pooled.err = err
	}
	for i, st := range sc.steps {
		where := fmt.Sprintf("step %d (client %d: %s)", i+1, st.client+1, st.label)
		if i == len(pooled.responses) {
			// The step did not time out on a direct connection, so the small pool is the likely cause.
			if limit < sc.clients && errors.Is(pooled.err, errTimeout) {
				r.needsRetry, r.Consequence = true, "Clients that use this feature keep their connection."
				return r.with(Failed, fmt.Sprintf("%s probably waited for a pinned client's connection: %v", where, pooled.err)), nil
			}
			return r.incomplete(where, pooled.err), nil
		}
		if got, want := pooled.responses[i].String(), direct.responses[i].String(); got != want {
			if len(pooled.responses[i].errors) == 0 { // a wrong result without an error, which an application would not notice
				r.remedy = remedyForWrongResults(mode)
			}
			return r.with(Failed, fmt.Sprintf("%s: got %q through Sluice, %q directly", where, got, want)), nil
		}
	}
	return r.with(Passed, ""), nil
}

// remedyForWrongResults returns the remedy for a pooling mode that returns wrong results without an error.
func remedyForWrongResults(mode configs.PoolingMode) remedy {
	if mode == configs.PoolingTransaction {
		return sessionPooling
	}
	return wrongInSessionPooling
}

const resetCheckOff = "reset-check-off"

// compareWithoutResetCheck tests whether connections can be shared on a server that fails the reset
// check. It repeats all scenarios with pool.reset_check turned off. It fails only if a scenario
// silently returns a wrong result. Like the verdict, it tolerates errors and pins.
func compareWithoutResetCheck(ctx context.Context, s Server, o Options, scenarios []scenario, direct []transcript) (Result, error) {
	r := Result{
		ID: resetCheckOff, Title: "With pool.reset_check: false, the scenarios return no wrong results",
		Consequence: "Without the reset check, a client can inherit another client's session state.", remedy: keepResetCheck,
	}
	o.skipResetCheck = true
	for i, sc := range scenarios {
		for _, mode := range modes() {
			switch got, err := sc.compare(ctx, s, o, mode, direct[i]); {
			case err != nil:
				return r, err
			case got.Status == Inconclusive, got.remedy == remedyForWrongResults(mode):
				r.needsRetry = got.needsRetry
				return r.with(got.Status, got.ID+": "+got.Detail), nil
			}
		}
	}
	return r.with(Passed, ""), nil
}

// startNode starts a node on free loopback ports and returns how to log in through it.
// The node has no credentials of its own, so other local users gain nothing from it.
func startNode(s Server, o Options, mode configs.PoolingMode, maxConnections int) (*node.Node, Server, error) {
	const loopback = "127.0.0.1"
	c := s.config(maxConnections)
	c.Proxy.InstanceID, c.Proxy.Pooling = "verify", mode
	c.Proxy.ListenAddr, c.Proxy.AdminAddr = loopback, loopback
	c.Proxy.ListenPort = 0
	c.Proxy.HealthCheckPort = 0
	c.Proxy.MetricsPort = 0
	c.Admin.Token = configs.Secret(rand.Text()) // without a token, /debug is open on loopback
	c.Pool.ResetCheck = !o.skipResetCheck
	c.ShutdownPatience = 0
	c.ShutdownDelay, c.ShutdownTimeout = 0, o.Timeout
	if s.User == "" {
		// This is a Kerberos login. The temporary node has no SPN, so clients log in to it with a
		// generated password, and it logs in to the server with the keytab.
		k := s.Kerberos.settings
		s.User, s.Password = "verify", configs.Secret(rand.Text())
		c.Auth.Mode, c.Kerberos.KDCs = configs.AuthMapped, k.KDCs
		c.Auth.Users = []configs.User{{User: s.User, Password: s.Password, BackendUser: k.Principal, BackendKeytabFile: k.KeytabFile}}
	}
	if err := c.Validate(); err != nil {
		return nil, s, err
	}
	n, err := node.New(c, node.Options{Log: telemetry.NewLogger(io.Discard, c.Log), Version: o.Version})
	if err != nil {
		return nil, s, err
	}
	if err := n.Start(); err != nil {
		n.Close()
		return nil, s, err
	}
	s.Host, s.Port = loopback, n.Addr("tds").(*net.TCPAddr).Port
	s.TLS = configs.BackendTLS{Mode: configs.BackendTLSRequired}
	return n, s, nil
}
