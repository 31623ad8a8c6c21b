package mishap

import (
	"net"
	"slices"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/queryfault"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// failEachQuery runs each script without a fault, and then with faults that start at each query of that run. With
// only one seed, they start only at the script's targets.
func failEachQuery(t *testing.T) {
	t.Parallel()
	var coverage queryfault.Coverage
	scripts, ran := queryfault.Scripts(), 0
	for _, script := range scripts {
		t.Run(script.Name, func(t *testing.T) {
			ran++
			sent, _ := runScript(t, script, queryfault.Fault{})
			t.Log("the node sends", sent)
			for _, target := range script.Targets {
				if !slices.Contains(sent, target) {
					t.Errorf("the node does not send %v", target)
				}
			}
			faults := script.Faults(3)
			if *seeds > 1 {
				faults = faultsAt(sent)
			}
			for _, f := range faults {
				_, failed := runScript(t, script, f)
				coverage.Add(f, failed)
			}
		})
	}
	if missing := coverage.Missing(); len(missing) > 0 && ran == len(scripts) {
		t.Errorf("these queries never failed: %q", missing)
	}
}

// faultsAt returns faults that start at each of the queries.
func faultsAt(sent []roundtrip.Kind) (all []queryfault.Fault) {
	earlier := map[roundtrip.Kind]int{}
	for _, kind := range sent {
		for _, n := range []int{1, 2, 9} {
			for _, rollsBack := range []bool{false, true} {
				all = append(all, queryfault.Fault{Kind: kind, Skip: earlier[kind], Queries: n, RollsBack: rollsBack})
			}
		}
		earlier[kind]++
	}
	return all
}

func runScript(t *testing.T, script queryfault.Script, f queryfault.Fault) (sent, failed []roundtrip.Kind) {
	t.Run(f.String(), func(t *testing.T) {
		testnet.Virtual(t, func(t *testing.T) {
			site := startScriptSite(t, script)
			err := script.Run(site, f)
			sent, failed = site.Injector.Queries()
			if err != nil {
				t.Errorf("%v\nOf the queries %v, these failed: %v", err, sent, failed)
			}
		})
	})
	return sent, failed
}

func startScriptSite(t *testing.T, script queryfault.Script) *queryfault.Site {
	s := &site{t: t, hidesCode: script.HidesCode}
	server := s.startServer(queryfault.Schema())
	config := func(r *relay) *configs.Config {
		c := nodeConfig(r.listener.Addr().(*net.TCPAddr), 1)
		c.Pool.InspectTransactions = false // it would need a second connection
		c.ConfirmRedirects = false         // the scripts move a database without a pause
		c.Pool.ShareDatabases = script.SharesDatabases
		if script.SessionPooling {
			c.Proxy.Pooling = configs.PoolingSession
		}
		return c
	}
	s.node = nodetest.Start(t, config(s.relay))
	return &queryfault.Site{
		Node:        func(v tds.Version) *tdstest.Client { return s.connect(s.node.TDS(), v) },
		Server:      func(v tds.Version) *tdstest.Client { return s.connect(server, v) },
		OtherTenant: func(v tds.Version) *tdstest.Client { return s.connectTo("app2", s.node.TDS(), v) },
		Injector:    &s.relay.injector,
		Move: func() {
			c, next := config(s.relay), config(startRelay(t, server.String())).Buckets[0]
			next.ID = "next"
			next.Databases = []string{"app1"}
			c.Buckets[0].Databases = []string{"app2"}
			c.Buckets = append(c.Buckets, next)
			s.node.ReloadWith(t, c)
		},
		VirtualTime: true,
	}
}
