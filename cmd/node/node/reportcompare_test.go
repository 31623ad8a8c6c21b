package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// habit is traffic that runs once in observe mode and once in transaction pooling.
type habit struct {
	name    string
	library string // the driver's name in the login
	pins    configs.Pins
	modern  bool // the habit runs only with TDS 7.4
	run     func(*habitClient)
}

// What an idle client can hold, apart from pins.
const (
	holdsNothing     = ""
	holdsTransaction = "transaction"
)

type habitClient struct {
	observedClient
	node *nodetest.Node
}

// Observe mode and transaction pooling agree, after each request, on whether the client keeps its
// connection, and on the reasons. Both must arrive at the values that the habit passes to holds.
func TestReportMakesTheDecisionsOfTransactionPooling(t *testing.T) {
	t.Parallel()
	for _, h := range slices.Concat(stateHabits(), handleHabits(), policyHabits(), transactionHabits()) {
		for _, mode := range []configs.PoolingMode{configs.PoolingObserve, configs.PoolingTransaction} {
			test := func(t *testing.T) {
				n := h.start(t, mode)
				for _, version := range []tds.Version{tds.V74, tds.V71} {
					if version == tds.V71 && h.modern {
						break
					}
					c := &habitClient{dialObserved(t, n, tds.Login7{Version: version, CltIntName: h.library}), n}
					h.run(c)
					_ = c.Close()
					nodetest.Eventually(t, "the client has left", func() bool { return n.Clients()+n.InUse() == 0 })
				}
			}
			t.Run(h.name+"/"+string(mode), nodetest.Virtual(test))
		}
	}
}

func (h *habit) start(t *testing.T, mode configs.PoolingMode) *nodetest.Node {
	s := nodetest.Server(t, sandbox.Options{})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	for _, text := range habitSchema {
		mustRun(t, direct, text)
	}
	s.BackdateProcedures(time.Hour)
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 10, "app1"))
	c.Proxy.Pooling = mode
	c.Pool.IdentityHold = 0
	c.Routes = []configs.Route{{Database: "app1", Bucket: "bucket-001", Pins: &h.pins}}
	bucketLogin(c)
	return nodetest.Start(t, c)
}

// holds checks why the client keeps a connection after its last request: the reasons of its pins in
// alphabetical order, holdsTransaction or holdsNothing.
func (c *habitClient) holds(want string) {
	c.t.Helper()
	holding := c.pooled
	if c.node.Config.Proxy.Pooling == configs.PoolingObserve {
		holding = c.predicted
		nodetest.Eventually(c.t, "the request has been observed", func() bool { return fetchReport(c.t, c.node, "").Buckets[0].Programs.Requests > 0 })
	}
	last := want
	nodetest.Eventually(c.t, fmt.Sprintf("the client of TDS %v holds %q", c.Version, want), func() bool {
		got := holding()
		if got != last {
			c.t.Logf("the client holds %q", got)
		}
		last = got
		return got == want
	})
}

// keepsTransaction checks the reason that operators are given for an idle transaction.
func (c *habitClient) keepsTransaction(o readonly.Obstacle) {
	c.t.Helper()
	nodetest.Eventually(c.t, "the transaction is kept because "+o.String(), func() bool {
		why := c.node.Sessions(c.t, "bucket-001")[0].Wait.Why
		if c.node.Config.Proxy.Pooling == configs.PoolingObserve {
			why = strings.Join(findingsOf(resetReport(c.t, c.node), ""), " ")
		}
		return strings.Contains(why, o.String())
	})
}

func (c *habitClient) pooled() string {
	var reasons []string
	for _, p := range c.node.Sessions(c.t, "bucket-001")[0].Pins {
		reasons = append(reasons, p.Reason)
	}
	return describeHolding(c.node.InUse() > 0, reasons)
}

func (c *habitClient) predicted() string {
	b := resetReport(c.t, c.node).Buckets[0] // after a reset, the report shows the present state
	var reasons []string
	for _, f := range b.Apps[0].Findings {
		if f.Pins {
			reasons = append(reasons, f.Reason)
		}
	}
	return describeHolding(b.NeededAtMost > 0, reasons)
}

func describeHolding(held bool, reasons []string) string {
	if held && len(reasons) == 0 {
		return holdsTransaction
	}
	slices.Sort(reasons)
	return strings.Join(slices.Compact(reasons), " ")
}

// batch runs a batch, and checks what the client holds afterwards.
func (c *habitClient) batch(text, holds string) {
	c.t.Helper()
	c.answered(c.Batch(text, 0))
	c.holds(holds)
}

// failing is batch for a text that causes an error.
func (c *habitClient) failing(text, holds string) {
	c.t.Helper()
	if r, err := c.Query(text); err != nil || r.Err() == nil {
		c.t.Fatalf("%s: %v, want an error of the server", text, err)
	}
	c.holds(holds)
}

// answered reads the response to a request. sent is the error of sending it.
func (c *habitClient) answered(sent error) {
	c.t.Helper()
	if sent != nil {
		c.t.Fatal(sent)
	}
	if r, err := c.Read(); err != nil || r.Err() != nil {
		c.t.Fatal(err, r.Err())
	}
}
