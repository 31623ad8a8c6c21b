package client

import (
	"net"
	"net/netip"
	"time"
	"unique"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/tds"
)

// Export returns the state of a stopped connection, for another process of the node.
func (c *Conn) Export() passed.Connection {
	h, b := &c.hello, c.Bucket()
	p := passed.Connection{
		Address: c.Address().String(), User: h.user, UserAlias: h.userAlias(), Database: h.database, App: h.app, Host: h.host,
		Server: h.names.Value().server, Bucket: b.ID, BucketServer: b.Server.Value(),
		Process: h.process, TDSVersion: uint32(h.version), PacketSize: c.packetSize, ReadOnly: h.readOnly, Security: uint8(h.security),
		BeginsByText: h.quirks.BeginsByText, FatalStyle: uint8(h.quirks.Fatal), DrainStyle: uint8(h.quirks.Drain),
		Requests: c.Wire.requests.Load(), BytesIn: c.Wire.stream.Taken(), BytesOut: c.Wire.bytesOut.Load(),
		Places: c.Pass.export(),
	}
	if t := c.Terms(); t != nil {
		p.CertificateRule = t.Certificate
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p.Age = c.Age()
	p.IdleSince = c.phaseStart
	p.Idle = c.times.Idle
	p.Busy = c.times.Busy
	p.InTransaction = c.times.InTransaction
	p.Pinned = c.times.Pinned
	if c.tran.open() {
		p.TransactionSince = p.Age - c.tran.duration(p.Age)
	}
	c.drain.Export(&p)
	return p
}

// Import makes a new connection the idle one that another process has exported. It replaces Greeted and
// Accept, and does not use the socket. lane is nil without MARS.
func (c *Conn) Import(state *passed.Client, lane *mars.Lane) error {
	p := &state.Connection
	from, err := netip.ParseAddrPort(p.Address)
	version, versionErr := tds.Version(p.TDSVersion).Normalize()
	quirks := driver.Quirks{BeginsByText: p.BeginsByText, Fatal: driver.FatalStyle(max(p.FatalStyle, p.NewerFatalStyle)), Drain: driver.DrainStyle(p.DrainStyle)}
	switch {
	case err != nil, versionErr != nil, uint32(version.Tokens()) != p.TDSVersion, p.PacketSize < tds.MinPacketSize, p.PacketSize > tds.MaxPacketSize,
		quirks.Fatal > driver.FatalWithoutServerError, quirks.Drain > driver.DrainByReset, p.Places.HasHome && len(p.Places.All) == 0,
		min(p.IdleSince, p.TransactionSince) < 0, max(p.IdleSince, p.TransactionSince) > p.Age:
		return passed.NotUnderstood("connection")
	}
	c.hello = handshake{
		from: net.TCPAddrFromAddrPort(from), lane: lane, user: p.User, database: p.Database, app: p.App, host: p.Host,
		names: unique.Make(sharedNames{p.Server, p.UserAlias}), process: p.Process, version: version.Tokens(), quirks: quirks.AfterUpgrade(p.App),
		readOnly: p.ReadOnly, security: resident.Security(p.Security), hasLogin: true,
	}
	c.greeted.Store(true)
	c.packetSize = p.PacketSize
	if lane != nil {
		c.Wire.stream.Attach(lane)
	}
	c.Wire.requests.Store(p.Requests)
	c.Wire.stream.Count(int(p.BytesIn))
	c.Wire.bytesOut.Store(p.BytesOut)
	c.Pass.importPlaces(&p.Places)
	c.acceptedAt = time.Now().Add(-p.Age)
	c.phase = phase.Idle
	c.phaseStart = p.IdleSince
	c.times = phase.Times{Idle: p.Idle, Busy: p.Busy, InTransaction: p.InTransaction, Pinned: p.Pinned}
	c.movable = state.Recovery != nil
	if state.Transaction.Released {
		c.tran.set(OpenTransaction, p.TransactionSince)
		c.tran.setReleased(true)
	}
	return c.drain.Import(p)
}

// StartParked is like StartReading, but parks the client at once unless it has sent data.
func (c *Conn) StartParked() {
	c.mu.Lock()
	c.parking.request(c.socket)
	c.mu.Unlock()
	c.StartReading()
}

func (g *Pass) export() passed.Places {
	w := g.loadPlaces()
	p := passed.Places{HasHome: w.hasHome, Current: w.current, FinishingTransaction: w.finishing.descriptor}
	for _, place := range w.all {
		p.All = append(p.All, passed.Place(place))
	}
	return p
}

func (g *Pass) importPlaces(p *passed.Places) {
	w := places{hasHome: p.HasHome, current: p.Current, finishing: finishingTransaction{descriptor: p.FinishingTransaction}}
	for _, place := range p.All {
		w.all = append(w.all, gate.Place(place))
	}
	g.storePlaces(w)
}
