package bucket

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// containedFleet is a set of governors whose tenants are contained databases with
// the same user and password. A database that refuses the password also fails its
// connections' health checks, but does not close them.
type containedFleet struct {
	t        *testing.T
	nodes    []*rig
	refusing sync.Map // the set of databases that refuse the password
	failed   atomic.Int64
}

const containedTenants = 12

func newContainedFleet(t *testing.T, nodes int) *containedFleet {
	f := &containedFleet{t: t}
	for i := range nodes {
		f.nodes = append(f.nodes, newRig(t, Settings{Limit: 4}, QueueSettings{Timeout: time.Minute, MaxSize: 100}, func(c *Config) {
			dial, clean := c.dial, c.clean
			c.dial = func(ctx context.Context, to *backend.Target, l *tds.Login7, k backend.Key) (*backend.Conn, error) {
				if _, refuses := f.refusing.Load(l.Database); refuses {
					f.failed.Add(1)
					l = &tds.Login7{Password: "wrong"}
				}
				return dial(ctx, to, l, k)
			}
			c.clean = func(ctx context.Context, conn *backend.Conn) error {
				if _, refuses := f.refusing.Load(conn.Key.Database); refuses {
					return net.ErrClosed
				}
				return clean(ctx, conn)
			}
			c.Revoked = func(m Revoked) {
				for j, other := range f.nodes {
					if j != i {
						_ = other.gov.Tell(m) // if the message is lost, the test fails on its count of logins
					}
				}
			}
		}))
	}
	for node := range f.nodes {
		for tenant := range containedTenants {
			if err := f.ask(node, tenant, false); err != nil {
				t.Fatal(err)
			}
		}
	}
	return f
}

func (f *containedFleet) refuse(tenant int) { f.refusing.Store(fmt.Sprint("tenant", tenant), true) }

// ask acquires and releases a connection: for a login, or for a connected client.
func (f *containedFleet) ask(node, tenant int, connected bool) error {
	s := f.nodes[node].session(8)
	s.trusted, s.transaction = connected, true
	s.askIn(fmt.Sprint("tenant", tenant), "app", "secret")
	g := s.wait()
	if g.Err == nil {
		how := Known
		if _, dead := f.refusing.Load(g.Lease.Conn.Key.Database); dead {
			how = Broken
		}
		s.release(how)
		if how == Broken {
			synctest.Wait()
			return f.ask(node, tenant, connected)
		}
	}
	synctest.Wait()
	return g.Err
}

func (f *containedFleet) end() {
	for _, n := range f.nodes {
		n.end()
	}
}

func TestRemovedTenantsLockOutNobody(t *testing.T) {
	t.Parallel()
	for _, removed := range [][]int{{0, 1}, {10, 11}, {11, 10}, {3, 11, 10, 0, 5}} { // tenants 8 to 11 have connections
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprint(removed, " on ", nodes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newContainedFleet(t, nodes)
					defer f.end()
					for _, tenant := range removed {
						f.refuse(tenant)
					}
					for i, tenant := range removed {
						if f.ask(i%min(nodes, 2), tenant, true) == nil { // the third node only receives Revoked messages
							t.Errorf("removed tenant %d got a connection", tenant)
						}
					}
					for node := range nodes {
						for tenant := range containedTenants {
							_, gone := f.refusing.Load(fmt.Sprint("tenant", tenant))
							if err := f.ask(node, tenant, true); (err != nil) != gone {
								t.Errorf("node %d, tenant %d: %v", node, tenant, err)
							}
						}
					}
					if got := f.failed.Load(); got != 2*int64(len(removed)) {
						t.Errorf("%d failed logins, want two for each removed tenant", got)
					}
				})
			})
		}
	}
}

func TestChangedPasswordCostsTheFleetTwoLogins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newContainedFleet(t, 3)
		defer f.end()
		for tenant := range containedTenants {
			f.refuse(tenant)
		}
		for tenant := range containedTenants {
			for node := range f.nodes {
				if f.ask(node, tenant, true) == nil {
					t.Errorf("node %d, tenant %d got a connection", node, tenant)
				}
			}
		}
		if got := f.failed.Load(); got != 2 {
			t.Errorf("%d failed logins, want 2", got)
		}
	})
}
