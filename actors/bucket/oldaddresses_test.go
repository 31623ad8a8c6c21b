package bucket

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestPoolGrowsAndReportsWhileDNSFails(t *testing.T) {
	t.Parallel()
	testnet.Virtual(t, func(t *testing.T) {
		srv := tdstest.NewServerOn(t, testnet.Listen(t), tdstest.Script{
			tdstest.Begin(tdstest.Handshake{Encryption: tds.EncryptNotSupported}), tdstest.LoginOK(),
			tdstest.Serve(map[tds.PacketType]tdstest.Answer{tds.PacketSQLBatch: tdstest.DoneAnswer}),
		})
		ip, port, _ := net.SplitHostPort(srv.Addr())
		var (
			failing atomic.Bool
			log     strings.Builder
		)
		r := newRig(t, Settings{Limit: 3}, QueueSettings{Timeout: time.Second, MaxSize: 10}, func(c *Config) {
			c.dial = backend.Dial
			c.close = (*backend.Conn).Close
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
			c.Target = &backend.Target{Address: "db.test:" + port, SkipResetCheck: true, DialContext: testnet.DialHook(t)}
			c.Target.LookupHost = func(context.Context, string) ([]string, error) {
				if failing.Load() {
					return nil, errors.New("server misbehaving")
				}
				return []string{ip}, nil
			}
		})
		for _, fails := range []bool{false, true, false} {
			failing.Store(fails)
			testwait.Pause(t.Context(), time.Minute)
			s := r.session(8)
			s.ask("u", "p")
			if g := s.wait(); g.Err != nil {
				t.Errorf("DNS fails: %t; %v", fails, g.Err)
			}
			if reported := r.metrics.Gauges.OldAddresses.Load() != nil; reported != fails {
				t.Errorf("DNS fails: %t; reported: %t", fails, reported)
			}
		}
		r.end()
		if got := log.String(); strings.Count(got, "server misbehaving") != 1 || strings.Count(got, "no longer using") != 1 {
			t.Errorf("the outage's start and end are not logged once each:\n%s", got)
		}
	})
}
