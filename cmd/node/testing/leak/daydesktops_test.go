package leak

import (
	"fmt"
	"slices"
	"sync"
)

var (
	opBrowse = operation{"browse_visits", "@client int", "SELECT n FROM visits WHERE client = @client ORDER BY n"}
	opLock   = operation{"lock_visits", "@client int", "SELECT COUNT(*) FROM locked_visits WHERE client = @client"}
)

const lockingView = "CREATE VIEW locked_visits AS SELECT client FROM visits WITH (UPDLOCK)"

// desktop is a program with autocommit off that never resets, reconnects or commits after a read.
type desktop struct {
	dayClient
	mode commitMode
}

// runDesktops leaves more desktops idle in a transaction than a small pool has connections. The other
// clients must be able to work meanwhile, and the desktops to continue afterward.
func (d *day) runDesktops() {
	d.awaitNoPins()
	d.event = "the desktops' work"
	var all []*desktop
	for i := range min(d.pool, 12) + 2 {
		c := d.newDesktop(i)
		defer c.conn.close()
		all = append(all, c)
	}
	d.eachDesktop(all, "browse", (*desktop).browse)
	pickRandom(d.r,
		func() { d.work(d.reload) },
		func() {
			d.work(func() { d.admin(viaNode, "USE shop1", versionedProcedure("unused", d.nextVersion())) })
		},
	)()
	for range 2 {
		d.eachDesktop(all, "edit", (*desktop).edit)
	}
	d.totals.released.Add(d.releases.Count())
	if d.releases.Count() == 0 && len(all) > d.pool && !*flagDayDirect {
		d.check(&dayError{"no release", "the server saw no read-only transaction end"})
	}
}

func (d *day) newDesktop(i int) *desktop {
	c := &desktop{mode: commitModes[(int(d.seed)+i)%len(commitModes)]}
	c.dayClient = dayClient{day: d, id: len(d.clients) + i, shop: shops[i%len(shops)], r: d.clients[i].r}
	login := c.login()
	login.Version = c.mode.version
	login.CltIntName = c.mode.library()
	var err error
	c.conn, err = d.connect(pickRandom(d.r, d.nodes.all...), login)
	d.check(err)
	c.conn.autocommitOff = true
	d.check(c.conn.run(slices.Concat(batches(setLevel+pickRandom(c.r, "READ COMMITTED", "READ UNCOMMITTED")), c.mode.off)...))
	return c
}

// eachDesktop runs a task on all desktops concurrently.
func (d *day) eachDesktop(all []*desktop, what string, task func(*desktop) []dayRequest) {
	d.note("%d desktops %s", len(all), what)
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, c := range all {
		wg.Go(func() {
			if err := c.conn.run(task(c)...); err != nil {
				errs[i] = fmt.Errorf("desktop host%d (%s): %w", c.id, c.mode.name, err)
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		d.check(err)
	}
}

func (c *desktop) browse() []dayRequest { return c.send(opBrowse, int32(c.id)) }

// edit continues the idle transaction with a lock and a write. It ends the transaction once, and
// browses after another rollback, which shows whether the write is durable.
func (c *desktop) edit() []dayRequest {
	return slices.Concat(
		batches(readTransaction), c.send(opLock, int32(c.id)), c.send(opVisit, int32(c.id), c.r.Int32N(1e6)),
		pickRandom(c.r, c.mode.commit, c.mode.commit, c.mode.rollback), c.mode.rollback, c.browse(),
	)
}
