package leak

import (
	"errors"
	"fmt"
	"sync"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// dayTenant is the name of a login and of its default database, which exist for one event.
type dayTenant string

func (d *day) addTenants(n int) (tenants []dayTenant) {
	var script []string
	for range n {
		name := dayTenant(fmt.Sprint("tenant", d.nextVersion()))
		tenants = append(tenants, name)
		script = append(script, fmt.Sprintf("CREATE DATABASE %s; CREATE LOGIN %[1]s WITH PASSWORD = '%s', DEFAULT_DATABASE = %[1]s", name, nodetest.Password))
	}
	d.admin(bypass, script...)
	return tenants
}

func (t dayTenant) login() tds.Login7 {
	return tds.Login7{UserName: string(t), Password: nodetest.Password, AppName: "tenant", HostName: string(t)}
}

func readDefaults() dayRequest { return batchOf("SELECT CONCAT(DB_NAME(), N' ', @@LANGUAGE)") }

// visit logs in at a node and compares the session's defaults. The node then has a cached login and,
// if the pool has room, an idle connection.
func (d *day) visit(node *nodetest.Node, t dayTenant) {
	c, err := d.connect(node, t.login())
	d.check(err)
	defer c.close()
	d.check(c.run(readDefaults()))
}

// changeTenantsTogether changes many logins and databases at the same moment. Most changes pass
// through one node, while another has the tenants' idle connections and cached logins.
func (d *day) changeTenantsTogether() {
	tenants, first := d.addTenants(12), d.r.IntN(len(d.nodes.all))
	node := func(i int) *nodetest.Node { return d.nodes.all[(first+i)%len(d.nodes.all)] }
	admins, changes := make([]dayConn, len(tenants)), make([]dayRequest, len(tenants))
	for i, t := range tenants {
		var err error
		admins[i], err = d.connect(node(2*(i/10)), adminLogin("master"))
		d.check(err)
		defer admins[i].close()
		changes[i] = batchOf("ALTER LOGIN %s WITH DEFAULT_DATABASE = master, DEFAULT_LANGUAGE = Deutsch"+
			pickRandom(d.r, "", "; DROP DATABASE %[1]s", "; ALTER DATABASE %[1]s MODIFY NAME = former_%[1]s"), t)
		d.note("  together at %s: %s", node(2*(i/10)).Config.Proxy.InstanceID, changes[i].what)
	}
	for _, t := range tenants {
		d.visit(node(1), t)
	}
	if d.pool == roomyPool { // open a connection for each change, so that none waits for a slot
		for _, text := range []string{"BEGIN TRAN SELECT 1", "COMMIT"} {
			for i := range admins {
				d.check(admins[i].run(batchOf("%s", text)))
			}
		}
	}
	errs := make([]error, len(tenants))
	var wg sync.WaitGroup
	for i := range admins {
		wg.Go(func() { errs[i] = admins[i].run(changes[i]) })
	}
	wg.Wait()
	d.check(errors.Join(errs...))
	for _, t := range tenants {
		d.visit(node(1), t)
	}
}

// runTenantScript runs statements that must not disturb a tenant's connected client: an ALTER DATABASE
// that is skipped, and an ALTER LOGIN with a new password. The client sends them itself, so that no
// other client needs its connection.
func (d *day) runTenantScript() {
	t := d.addTenants(1)[0]
	d.awaitNoPins()
	c, err := d.connect(pickRandom(d.r, d.nodes.all...), t.login())
	d.check(err)
	defer c.close()

	d.note("  a skipped ALTER DATABASE %s", t)
	d.check(c.run(batchOf("IF 1 = 0 ALTER DATABASE %s SET READ_COMMITTED_SNAPSHOT ON", t)))
	const requests = 20
	before := d.loginsOf(t)
	for range requests {
		d.check(c.run(readDefaults()))
	}
	// Lookups may replace the connection of a small pool a few times.
	if n := d.loginsOf(t) - before; n > requests/2 {
		d.check(&dayError{"pooling stopped", fmt.Sprintf("%d logins for %d requests", n, requests)})
	}

	if len(d.nodes.all) > 1 || d.pool < 4 {
		return // a lookup or another node may need the slot, and the old password cannot open a connection
	}
	d.nodes.command("RECONNECT") // leaves free slots for lookups
	d.note("  a new password and default database for %s", t)
	d.check(c.run(readDefaults(), batchOf("ALTER LOGIN %s WITH PASSWORD = 'Changed!0', DEFAULT_DATABASE = master", t), readDefaults()))
}

// loginsOf counts a tenant's recent logins at the pooled server.
func (d *day) loginsOf(t dayTenant) (n int) {
	for _, e := range d.servers[0].Events() {
		if e.Kind == sandbox.EventLogin && e.User == string(t) {
			n++
		}
	}
	return n
}
