package nodetest

import (
	"context"
	"errors"
	"net"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testnet"
)

// InVirtualTime runs a test in parallel with others, on a clock that advances only while all of the test's
// goroutines wait. Use it for a test that would otherwise race a limit, such as the wait for a lookup or the
// lifetime of a token. The nodes, servers, domains and clients that this package makes with the inner t connect
// in memory. Fleets are not supported, and the test must not call t.Run or t.Parallel.
func InVirtualTime(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	testnet.Virtual(t, test)
}

// Virtual is InVirtualTime for a subtest.
func Virtual(test func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) { InVirtualTime(t, test) }
}

// virtualNetwork is the network of a test in virtual time. It implements node.Network and mssql.Dialer.
type virtualNetwork struct{ t *testing.T }

func (v virtualNetwork) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	return testnet.ListenHook(v.t)(ctx, network, address)
}

func (v virtualNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return testnet.DialHook(v.t)(ctx, network, address)
}

func (virtualNetwork) LookupSRV(context.Context, string, string, string) (string, []*net.SRV, error) {
	return "", nil, errors.ErrUnsupported
}
