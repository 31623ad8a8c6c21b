package refusal

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

func TestCausesAreDistinct(t *testing.T) {
	names := map[string]Cause{}
	for i, c := range All() {
		info := c.Describe()
		if int(c) != 50000+i {
			t.Errorf("%d is %v: numbers have gaps", c, i)
		}
		if other, taken := names[info.Name]; taken {
			t.Errorf("%d and %d are both named %s", c, other, info.Name)
		}
		names[info.Name] = c
		if c.String() != info.Name || info.Name == "" || strings.Trim(info.Name, "abcdefghijklmnopqrstuvwxyz_") != "" {
			t.Errorf("%d has the name %q", c, info.Name)
		}
		if info.Class < 11 || info.Class > 25 {
			t.Errorf("%v has class %d, which is not an error", c, info.Class)
		}
		if info.Class >= 20 && !info.Closes {
			t.Errorf("%v has class %d, at which clients hang up, and does not close", c, info.Class)
		}
		if info.Text == "" || strings.HasSuffix(info.Text, ".") {
			t.Errorf("%v has the text %q", c, info.Text)
		}
	}
	if got := Cause(1).Describe().Name; got != "internal" {
		t.Errorf("an unknown cause is %s", got)
	}
}

// All lists every cause that Describe knows, so a new cause is covered by the other tests.
func TestAllHasEveryCause(t *testing.T) {
	source, err := os.ReadFile("refusal.go")
	if err != nil {
		t.Fatal(err)
	}
	declared := regexp.MustCompile(`(?m)^\t(\w+) +Cause = (50\d\d\d)\b`).FindAllStringSubmatch(string(source), -1)
	if all := All(); len(declared) != len(all) {
		t.Errorf("%d causes are declared, Describe has %d: the first that it lacks is %d", len(declared), len(all), all[len(all)-1]+1)
	}
}

func TestText(t *testing.T) {
	tests := []struct {
		err  Error
		want string
	}{
		{Error{Cause: Internal}, "Sluice: internal error. Please report this as a bug, with the node's log."},
		{Error{Cause: Draining, Node: "n1"}, "Sluice: this node is shutting down (node n1). Open a new connection."},
		{
			Error{Cause: QueueTimeout, Bucket: "b1", Node: "n1", Waited: 30*time.Second + 1234*time.Microsecond},
			"Sluice: no connection became free in time (bucket b1, node n1, waited 30.001s). Retry later, or raise max_connections or queue_timeout (login_wait for a login). More connections do not help if the server is blocked or slow.",
		},
		{
			Error{Cause: BackendUnavailable, Bucket: "b1", Detail: "failed at tls", Err: errors.New("secret host name")},
			"Sluice: the server cannot be reached: failed at tls (bucket b1). Retry later. The node's log has the reason.",
		},
		{
			Error{Cause: NoRoute, Detail: `database "shop", server "sql9", user "app"`},
			"Sluice: " + NoRoute.Describe().Text + `: database "shop", server "sql9", user "app". Correct the connection string, the directory or routes. ` +
				"Add the database to buckets[].databases only if no other server has one of that name.",
		},
		{Error{Cause: BadCommand, Detail: `unknown bucket "x"`}, `Sluice: console command failed: unknown bucket "x".`},
	}
	for _, tt := range tests {
		if got := tt.err.Error(); got != tt.want {
			t.Errorf("got  %s\nwant %s", got, tt.want)
		}
	}
}

func TestUnwrap(t *testing.T) {
	behind := errors.New("connection refused")
	if err := error(&Error{Cause: BackendUnavailable, Err: behind}); !errors.Is(err, behind) {
		t.Error("what lies behind a refusal cannot be found")
	}
}

// TestTokens decodes the tokens that clients receive, in each style and version.
func TestTokens(t *testing.T) {
	type sent struct {
		number int32
		class  byte
	}
	tests := []struct {
		cause          Cause
		plain, drivers []sent
	}{
		{QueueTimeout, []sent{{50004, 16}}, []sent{{10928, 16}, {50004, 16}}},
		{QueueFull, []sent{{50005, 16}}, []sent{{40501, 16}, {50005, 16}}},
		{BackendUnavailable, []sent{{50003, 20}}, []sent{{40613, 20}, {50003, 20}}},
		{NoRoute, []sent{{4060, 11}, {50002, 16}}, []sent{{4060, 11}, {50002, 16}}},
		{LoginRejected, []sent{{18456, 14}, {50010, 14}}, []sent{{18456, 14}, {50010, 14}}},
		{Protocol, []sent{{50015, 20}}, []sent{{50015, 20}}},
	}
	for _, tt := range tests {
		for style, want := range map[Style][]sent{StyleSluice: tt.plain, StyleDrivers: tt.drivers} {
			for _, v := range []tds.Version{tds.V71, tds.V74} {
				e := Error{Cause: tt.cause, Bucket: "b1", Node: "n1"}
				b := e.Tokens([]byte("before"), v, style)
				if string(b[:6]) != "before" {
					t.Fatal("what was there before is overwritten")
				}
				var got []sent
				for b = b[6:]; len(b) > 0; {
					token, body, rest, err := tds.NextToken(b, v)
					if err != nil || token != tds.TokenError {
						t.Fatalf("%v: token %v, %v", tt.cause, token, err)
					}
					m, err := tds.DecodeServerError(body, v)
					if err != nil || m.Text != e.Error() || m.Server != "n1" || m.State != 1 {
						t.Errorf("%v: %+v, %v", tt.cause, m, err)
					}
					got, b = append(got, sent{m.Number, m.Class}), rest
				}
				if len(got) != len(want) || got[0] != want[0] || got[len(got)-1] != want[len(want)-1] {
					t.Errorf("%v, style %d, %v: got %v, want %v", tt.cause, style, v, got, want)
				}
			}
		}
	}
}

// Sluice's own error number is always sent, and comes last.
func TestOwnNumberIsAlwaysSent(t *testing.T) {
	for _, c := range All() {
		for _, style := range []Style{StyleSluice, StyleDrivers} {
			b := (&Error{Cause: c}).Tokens(nil, tds.V74, style)
			var last int32
			for len(b) > 0 {
				_, body, rest, err := tds.NextToken(b, tds.V74)
				if err != nil {
					t.Fatal(err)
				}
				m, err := tds.DecodeServerError(body, tds.V74)
				if err != nil {
					t.Fatal(err)
				}
				last, b = m.Number, rest
			}
			if last != int32(c) {
				t.Errorf("%v: the last number is %d", c, last)
			}
		}
	}
}
