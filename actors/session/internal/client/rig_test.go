package client

import (
	"net"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
)

// idleConn returns the connection of an idle client in transaction pooling.
func idleConn(socket net.Conn) *Conn {
	host := &Host{Parker: new(Parker), Metrics: &Metrics{Tenants: tenantstats.NewTable(), Statements: workload.NewTable(500)}}
	c := New(host, quietOwner{}, socket)
	c.Route(&Bucket{ID: "b1", Metrics: &BucketMetrics{}})
	c.Greeted(Greeting{Login: &tds.Login7{Version: tds.V74, UserName: "sa", Database: "db", AppName: "shop"}})
	c.traits, c.phase = Traits{AnswersAttentions: true, LeasesPerRequest: true}, phase.Idle
	return c
}

type quietOwner struct{ Owner }

func (quietOwner) Closed(bucket.GiveBack, error) {}

type count struct{ atomic.Int64 }

func (c *count) Inc() { c.Add(1) }
