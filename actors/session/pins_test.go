package session

import (
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// pinCounts implements PinMetrics by counting the current pins for each reason.
type pinCounts struct {
	mu  sync.Mutex
	now map[string]int
}

func (p *pinCounts) Pinned(reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now == nil {
		p.now = map[string]int{}
	}
	p.now[reason]++
}

func (p *pinCounts) Unpinned(reason string, _ time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now[reason]--
}

func (p *pinCounts) get(reason string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now[reason]
}

// dotnet returns a login like Microsoft.Data.SqlClient's, which offers its highest version of column
// encryption.
func dotnet() tdstest.ClientConfig {
	cfg := credentials()
	cfg.Login.Features = []tds.Feature{{ID: tds.FeatureSessionRecovery}, {ID: tds.FeatureColumnEncryption, Data: []byte{3}}}
	return cfg
}

// columnEncryptionServer is a server that agrees to column encryption, with an enclave.
func columnEncryptionServer(enclave bool) tdstest.Script {
	login := func(c *tdstest.ServerConn) error {
		asked, _ := c.Login.Feature(tds.FeatureColumnEncryption)
		ack := asked
		if enclave && asked[0] > 1 {
			ack = append([]byte{asked[0], 3}, "V\x00B\x00S\x00"...)
		}
		return tdstest.LoginOK(tds.FeatureExtAck{Features: []tds.Feature{{ID: tds.FeatureColumnEncryption, Data: ack}}}.Append(nil))(c)
	}
	done := func(c *tdstest.ServerConn, m tds.Message, _ string) error { return c.Reply(tdstest.DoneAnswer(c, m)) }
	return tdstest.Script{plainBegin(), login, loop(done)}
}

func TestDotnetIsPooled(t *testing.T) {
	t.Parallel()
	for name, share := range map[string]*TransactionSettings{"session": nil, "transaction": transactionSettings()} {
		for _, enclave := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				s := newServer(t, columnEncryptionServer(enclave))
				n := startNode(t, s.Addr(), func(o *setup) { o.transaction = share })
				pins := &pinCounts{}
				n.srv.Routing.Load().Buckets["b1"].Pins = pins
				const clients = 3
				for range clients {
					c := n.connect(dotnet())
					query(t, c, "SELECT n")
					list, _ := n.srv.Find("", ByPinned, 10, nil)
					if got := pins.get(backend.UnpooledEnclaves); enclave && (got != 1 || len(list) != 1 || list[0].Pins[0].Reason != backend.UnpooledEnclaves) || !enclave && got+len(list) != 0 {
						t.Errorf("enclave %v: %d are counted, shown are %+v", enclave, got, list)
					}
					_ = c.Close()
					n.awaitNoClients()
					if !enclave { // wait for the cleanup, so that the next client reuses the connection
						n.awaitGauges(1, 1, 0)
					}
					if got := pins.get(backend.UnpooledEnclaves); got != 0 {
						t.Errorf("%d are still counted", got)
					}
				}
				want := 2 // the first login only checks whether the server has an enclave
				if enclave {
					want = 1 + clients
				}
				if got := len(received(s, tds.PacketLogin7)); got != want {
					t.Errorf("enclave %v: %d logins at the server, want %d", enclave, got, want)
				}
			})
		}
	}
}

// In observe mode, clients that cannot be pooled are counted by reason.
func TestObserveCountsTheUnpooled(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	var seen counts
	n.srv.Routing.Load().Buckets["b1"].Observing = &Observing{
		Requests: func(string) Counter { return &count{} },
		Pins:     func(string, statement.Reason) Counter { return &count{} },
		Unpooled: func(app, reason string) Counter { return seen.of(app + " " + reason) },
	}
	cfg := credentials()
	cfg.Login.AppName, cfg.Login.AtchDBFile = "shop", "x.mdf"
	query(t, n.connect(cfg), "SELECT n")
	query(t, n.connect(credentials()), "SELECT n")
	if seen.total() != 1 || seen.get("shop "+backend.UnpooledFile) != 1 {
		t.Errorf("counted %v", seen.names())
	}
}
