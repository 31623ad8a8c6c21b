package readiness

import "slices"

// This file records the Programs of a bucket and its applications.

// Origin is the program behind a client. The host and the process ID are used only to group clients, and are not
// reported.
type Origin struct {
	Driver    Driver
	Host      string
	ProcessID uint32 // 0: unknown
}

// behavior is one client's state for Programs.
type behavior struct {
	origin      Origin
	process     *process // nil if the process is unknown
	transaction transaction
	pause       Pause
	holding     holding // the client's share of the current period's gauges
	ownHostName bool    // the client was counted in Programs.HostNameClients
}

type processKey struct {
	host string
	id   uint32
}

// process is a client process that has a connection.
type process struct {
	app                   *app // that of its first client
	clients, transactions int
	usedSecond            bool
}

// holding has a 1 for each gauge in which a client counts.
type holding struct{ transactions, inspected, edits, editsAtMost, pins, holders int }

// programCollector collects a Programs.
type programCollector struct {
	counts                   Programs // without the peaks
	inspected                gauge    // like usage.needed, without the transactions that an inspection might release
	edits, editsAtMost, pins gauge
}

func (u *usage) programsSnapshot() Programs {
	c := &u.programs
	p := c.counts
	p.Drivers = slices.Clone(p.Drivers)
	p.PeakEdits = c.edits.peak
	p.PeakEditsAtMost = c.editsAtMost.peak
	p.PeakPins = c.pins.peak
	p.InspectionSaves = u.needed.peak - c.inspected.peak
	return p
}

// count adds to the counts of the bucket and of an application.
func (p *period) count(a *app, n Programs) {
	p.total.programs.counts.add(n)
	a.programs.counts.add(n)
}

func (c *Client) processKey() processKey { return processKey{c.origin.Host, c.origin.ProcessID} }

// joinPrograms counts the client and its present transaction in a new period.
func (c *Client) joinPrograms() {
	c.holding = holding{}
	n := Programs{
		Clients: 1, Drivers: []DriverUse{{c.origin.Driver, 1}},
		Transactions: c.transaction.counted(), HostNameClients: int64(oneIf(c.ownHostName)),
	}
	c.process = c.period.processes[c.processKey()]
	switch {
	case c.origin.ProcessID == 0:
		n.Processes.ClientsWithoutID = 1
	case c.process == nil:
		n.Processes.Count = 1
		c.process = &process{app: c.app, clients: 1}
		c.period.processes[c.processKey()] = c.process
	default:
		c.process.clients++
	}
	c.period.count(c.app, n)
}

func (c *Client) leavePrograms() {
	c.transaction = transaction{}
	c.updateHolding()
	if c.process == nil {
		return
	}
	c.process.clients--
	if c.process.clients == 0 {
		delete(c.period.processes, c.processKey())
	}
}

// beginRequest records that the client runs a request on the server.
func (c *Client) beginRequest() {
	c.pause = Pause{}
	if p := c.process; p != nil && p.transactions > c.holding.transactions {
		c.period.count(p.app, Programs{Processes: Processes{SecondConnection: once(&p.usedSecond)}})
	}
}

// Finished records the outcome of a request.
func (c *Client) Finished(o Outcome) {
	c.update(func() {
		c.period.count(c.app, Programs{Requests: 1, Transactions: c.transaction.finish(&o), Cancels: o.cancels()})
		c.updateHolding()
	})
}

// Paused records the state of an idle client's transaction. It applies until the client runs a request.
func (c *Client) Paused(p Pause) {
	c.update(func() {
		c.pause = p
		c.period.count(c.app, Programs{Transactions: c.transaction.current.pause(p)})
		c.updateHolding()
	})
}

// updateHolding brings the gauges up to date with the client's state.
func (c *Client) updateHolding() {
	if c.closed {
		return
	}
	t, was := &c.transaction.current, c.holding
	c.holding = holding{
		transactions: oneIf(t.open),
		inspected:    oneIf(c.need == Pinned || c.need == Busy && !t.mayBeFoundEmpty(c.pause)),
		edits:        oneIf(t.idle == openEdit),
		editsAtMost:  oneIf(t.idle == openEdit || t.idle == possibleEdit),
		pins:         oneIf(c.need == Pinned || t.idle == pinnedInTransaction),
	}
	// A client remains a holder during its requests, until it would release its connection, at best after an inspection.
	holds := c.holding.pins > 0 || t.edited || t.kept || was.holders > 0
	c.holding.holders = oneIf(holds && c.holding.inspected > 0)
	c.updateTurn(was)
	c.period.addHolders(c.holding.holders - was.holders)
	for _, u := range c.usages() {
		u.programs.inspected.add(c.holding.inspected - was.inspected)
		u.programs.edits.add(c.holding.edits - was.edits)
		u.programs.editsAtMost.add(c.holding.editsAtMost - was.editsAtMost)
		u.programs.pins.add(c.holding.pins - was.pins)
	}
	if c.process != nil {
		c.process.transactions += c.holding.transactions - was.transactions
	}
}
