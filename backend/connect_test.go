package backend

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Unresponsive addresses of a name must not use up the timeout.
func TestDialBeside(t *testing.T) {
	t.Parallel()
	type host struct {
		after time.Duration // delay until the host responds; 0 means never
		err   error
	}
	refused := errors.New("refused")
	for _, tc := range []struct {
		name  string
		hosts []host
		won   string // the address that is expected to win; "" if none responds
		took  time.Duration
	}{
		{"one", []host{{time.Millisecond, nil}}, "0", time.Millisecond},
		{"the first is silent", []host{{}, {time.Millisecond, nil}}, "1", fallbackDelay + time.Millisecond},
		{"all but the last are silent", []host{{}, {}, {}, {time.Millisecond, nil}}, "3", 3*fallbackDelay + time.Millisecond},
		{"the first refuses", []host{{time.Millisecond, refused}, {time.Millisecond, nil}}, "1", 2 * time.Millisecond},
		{"the first is slow, and quicker", []host{{60 * time.Millisecond, nil}, {time.Second, nil}}, "0", 60 * time.Millisecond},
		{"both answer at once", []host{{fallbackDelay + time.Millisecond, nil}, {time.Millisecond, nil}}, "", fallbackDelay + time.Millisecond},
		{"all refuse", []host{{time.Millisecond, refused}, {time.Millisecond, refused}}, "", 2 * time.Millisecond},
		{"all are silent", []host{{}, {}}, "", 15 * time.Second},
		{"none", nil, "", 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
				defer cancel()
				var open atomic.Int32
				dial := func(ctx context.Context, _, address string) (net.Conn, error) {
					h := tc.hosts[address[0]-'0']
					after := time.After(h.after)
					if h.after == 0 {
						after = nil
					}
					select {
					case <-after:
						if h.err != nil {
							return nil, h.err
						}
						open.Add(1)
						return &namedConn{name: address, open: &open}, nil
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				}
				addresses := strings.Split("0123", "")[:len(tc.hosts)]
				start := time.Now()
				c, err := dialParallel(ctx, addresses, dial, func(c net.Conn) { c.Close() })
				if took := time.Since(start); took != tc.took {
					t.Errorf("took %v, want %v", took, tc.took)
				}
				switch {
				case tc.name == "both answer at once":
					if err != nil || open.Load() != 1 {
						t.Errorf("%v, %d connections are left", err, open.Load())
					}
				case tc.won == "":
					if c != nil || open.Load() != 0 {
						t.Errorf("got %v, %d are open", c, open.Load())
					}
					if len(tc.hosts) > 0 && tc.hosts[0].err != nil && !errors.Is(err, refused) {
						t.Errorf("got %v", err)
					}
				case err != nil || c.(*namedConn).name != tc.won || open.Load() != 1:
					t.Errorf("got %v, %v, %d are open", c, err, open.Load())
				}
			})
		})
	}
}

// namedConn is a connection that can only be closed.
type namedConn struct {
	net.Conn
	name string
	open *atomic.Int32
}

func (n *namedConn) Close() error { n.open.Add(-1); return nil }

func TestConnectByName(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for _, host := range []string{"localhost", "127.0.0.1"} {
		c, err := connect(t.Context(), &dialer{}, net.JoinHostPort(host, port))
		if err != nil {
			t.Errorf("%s: %v", host, err)
			continue
		}
		c.Close()
	}
	if _, err := connect(t.Context(), &dialer{}, "localhost"); err == nil {
		t.Error("an address without a port")
	}
}
