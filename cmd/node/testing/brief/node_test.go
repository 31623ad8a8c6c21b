package brief

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

const (
	connectionsPerNode = 17
	// manyLogins exceeds the connections, so that the node must keep logging in to the server.
	manyLogins = 40
)

func TestBriefFaults(t *testing.T) {
	for _, f := range []fault{
		serverStall,
		serverStall.from("a catalog query", catalogQuery),
		catalogStall,
		error701,
		error701.from("a catalog query", catalogQuery),
		error701.from("a search", programSearch),
		error701.from("a commit", programCommit),
		{name: "DNS failure", trigger: nameLookup, affects: nameLookup, limit: margin},
		{name: "silent DNS", trigger: nameLookup, affects: nameLookup, silence: resolverTimeout, limit: resolverTimeout + catchUp},
		{name: "login without a user", trigger: outsiderLogin, affects: outsiderLogin, errors: noUser, limit: margin},
		{name: "login refused by a trigger", trigger: outsiderLogin, affects: outsiderLogin, errors: logonTrigger, limit: margin},
	} {
		hitsOnlyLogins := f.affects&ownQueries == 0 // a warm pool with one login would not notice such a fault
		if hitsOnlyLogins || !testing.Short() {
			t.Run(f.name+", many logins", nodetest.Virtual(func(t *testing.T) { runOnOneNode(t, f, manyLogins) }))
		}
		if !hitsOnlyLogins {
			t.Run(f.name+", one login", nodetest.Virtual(func(t *testing.T) { runOnOneNode(t, f, 1) }))
		}
	}
}

func runOnOneNode(t *testing.T, f fault, logins int) {
	tr := startTrial(t, f, logins)
	tr.server.SetPartner("standby.test,1") // as with Multi-AZ, the standby is named but cannot be reached
	c := nodetest.Config(configs.Bucket{
		ID: "main", Host: "primary.test", Port: tr.relay.Port, MaxConnections: connectionsPerNode, IgnoresErrors: true,
		Databases: []string{database}, Username: nodetest.User, Password: nodetest.Password,
	})
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Proxy.QueueTimeout = 3 * time.Minute
	c.Pool.InspectTransactions = true
	c.BackendTLS.Mode = configs.BackendTLSOff
	c.Log.Level = "info"
	address := nodetest.Start(t, c, func(o *node.Options) { o.LookupHost = tr.lookupHost }).TDS().String()
	refused := tr.connect(address, outsider, tds.V74) // a server names its standby only from TDS 7.2
	tr.addPrograms(address)
	tr.run(func() {
		if f.trigger != outsiderLogin {
			return
		}
		// The outsider may wait for the end of the fault, or get the server's error.
		began := time.Now()
		err := execute(refused, "SELECT name FROM goods")
		e, fromServer := errors.AsType[*tds.ServerError](err)
		if err != nil && (!fromServer || e.Number != f.errors[0].Number) || time.Since(began) > delayLimit {
			t.Errorf("the refused program, after %v: %v", time.Since(began), err)
		}
	})
}

// lookupHost resolves every name to the relay's address. It fails during the fault.
func (tr *trial) lookupHost(ctx context.Context, host string) ([]string, error) {
	if !tr.fault.hit(nameLookup) {
		return []string{tr.relay.IP.String()}, nil
	}
	testwait.Pause(ctx, tr.fault.silence)
	return nil, &net.DNSError{Err: "the name server has failed", Name: host, IsTemporary: true, IsTimeout: tr.fault.silence > 0, UnwrapErr: ctx.Err()}
}
