package backend

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/tds"
)

// serversFixture feeds logins and errors to a Servers.
type serversFixture struct {
	*Servers
	target *Target
	now    time.Time
}

func newServersFixture(failover ...string) *serversFixture {
	return &serversFixture{NewServers(nil), &Target{Address: "a:1", FailoverAddresses: failover}, time.Unix(1e9, 0)}
}

func (w *serversFixture) login(database, address, server, partner string) *Conn {
	a := &Answer{Database: database, Partner: partner, Infos: []*tds.ServerError{{Server: server}}}
	return &Conn{origin: w.recordPrimary(w.target, &tds.Login7{Database: database}, address, "", a, accessUnknown, w.now)}
}

func (w *serversFixture) roleError(c *Conn, database string) {
	w.recordRoleError(placementOf(database, "", false), c.origin.instance, w.now)
}

func (w *serversFixture) order(database string) []string {
	return w.plan(w.target, &tds.Login7{Database: database}, w.now).addresses
}

func TestMirroringIsPerDatabase(t *testing.T) {
	t.Parallel()
	w := newServersFixture()
	mirrored, other := w.login("sales", "a:1", "A", "b,2"), w.login("hr", "a:1", "A", "")
	if got := w.order("SALES"); !slices.Equal(got, []string{"a:1", "b:2"}) {
		t.Errorf("before the failover: %v", got)
	}
	w.login("sales", "b:2", "B", "a,1")
	if sales, hr := w.order("sales"), w.order("hr"); !slices.Equal(sales, []string{"b:2", "a:1"}) || !slices.Equal(hr, []string{"a:1"}) {
		t.Errorf("after the failover: %v and %v", sales, hr)
	}
	if !mirrored.Retired() || other.Retired() {
		t.Errorf("retired: %v and %v", mirrored.Retired(), other.Retired())
	}
}

func TestSearchOrder(t *testing.T) {
	t.Parallel()
	w := newServersFixture("b:1", "c:1")
	w.login("master", "a:1", "A", "")
	w.login("sales", "c:1", "C", "")
	for _, database := range []string{"master", "new"} {
		if got := w.order(database); !slices.Equal(got, []string{"c:1", "a:1", "b:1"}) {
			t.Errorf("%s does not follow the last primary: %v", database, got)
		}
	}
	w.recordAttempt("a:1", false, w.now.Add(-time.Second))
	w.recordAttempt("c:1", false, w.now)
	if got := w.order("sales"); !slices.Equal(got, []string{"b:1", "a:1", "c:1"}) {
		t.Errorf("unreachable servers are not last: %v", got)
	}
}

func TestReadOnlyDatabaseDoesNotChurnThePool(t *testing.T) {
	t.Parallel()
	w := newServersFixture()
	other, neutral, c := w.login("hr", "a:1", "A", ""), w.login("master", "a:1", "A", ""), w.login("archive", "a:1", "A", "")
	replaced := 0
	for range 3600 {
		w.now = w.now.Add(time.Second)
		w.roleError(neutral, "archive")
		w.roleError(c, "archive")
		if c.Retired() {
			c, replaced = w.login("archive", "a:1", "A", ""), replaced+1
		}
	}
	if replaced != 11 || other.Retired() || neutral.Retired() {
		t.Errorf("replaced %d times in an hour; others retired: %v, %v", replaced, other.Retired(), neutral.Retired())
	}
}

// At a single address, a role error followed by a new server name proves a failover. Neither is
// enough alone.
func TestFailoverBehindOneAddressRetiresTheOldServer(t *testing.T) {
	t.Parallel()
	w := newServersFixture()
	for _, move := range [][2]string{{"A", "B"}, {"B", "A"}, {"A", "B"}} {
		other := w.login("hr", "a:1", move[0], "")
		w.login("sales", "a:1", move[1], "")
		c := w.login("sales", "a:1", move[0], "")
		w.roleError(c, "sales")
		if !c.Retired() || other.Retired() {
			t.Fatalf("%v: after the error, retired: %v and %v", move, c.Retired(), other.Retired())
		}
		if fresh := w.login("sales", "a:1", move[1], ""); fresh.Retired() || !other.Retired() {
			t.Fatalf("%v: after the login, retired: %v and %v", move, fresh.Retired(), other.Retired())
		}
	}
}

func TestPartnerAddress(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"SQL2": "SQL2:1433", "sql2,1500": "sql2:1500", "TCP:sql2, 1500": "sql2:1500", `sql2\HR`: `sql2\HR`, `sql2\HR,1500`: "sql2:1500", "::1,9": "[::1]:9",
		"": "", ",1": "", `sql2\`: "", "sql2,0": "", "sql2,70000": "", "sql\n2": "",
	} {
		if got := partnerAddress(name); got != want {
			t.Errorf("%q gives %q, want %q", name, got, want)
		}
	}
}

// The hosts are searched again within primarySearchInterval, no matter how long none of
// them has been writable.
func TestSearchesForAPrimaryDoNotBackOff(t *testing.T) {
	t.Parallel()
	for _, can := range []databaseAccess{accessReadOnlyPrimaryDown, accessReadOnly} {
		synctest.Test(t, func(t *testing.T) {
			w, l := newServersFixture("b:1"), &tds.Login7{Database: "sales"}
			found := func(address string, can databaseAccess) *Conn {
				c := &Conn{origin: w.recordPrimary(w.target, l, address, "", &Answer{Database: l.Database}, can, time.Now())}
				if c.Retired() {
					t.Fatal("a new connection is retired")
				}
				<-time.After(primarySearchInterval)
				return c
			}
			found("a:1", accessWritable)
			for round := range 100 {
				c := found("b:1", can)
				if want := can == accessReadOnlyPrimaryDown; c.Retired() != want || c.Stranded() != want {
					t.Fatalf("access %d, round %d: without a write, retired is %v", can, round, c.Retired())
				}
				c.ReportRoleError(errorReadOnly, l.Database)
				if !c.Retired() || w.plan(w.target, l, time.Now()).readOnly {
					t.Fatalf("access %d, round %d: a failed write causes no search", can, round)
				}
			}
			if found("a:1", accessWritable).Retired() {
				t.Error("a connection to the primary has expired")
			}
		})
	}
}
