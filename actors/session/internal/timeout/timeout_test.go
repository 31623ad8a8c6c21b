package timeout

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

func TestTimeoutsExceeded(t *testing.T) {
	all := Limits{IdleTransaction: 2, ClientIdle: 3, Query: 4, Transaction: 50, Session: 100}
	for _, tc := range []struct {
		t    Limits
		m    Elapsed
		want refusal.Cause
		by   time.Duration
	}{
		{all, Elapsed{Idle: 2, Transaction: 9, Age: 9}, 0, 0},
		{all, Elapsed{Idle: 3, Transaction: 9, Age: 9}, refusal.IdleTransactionTimeout, 1},
		{all, Elapsed{Idle: 3, Age: 9}, 0, 0},
		{all, Elapsed{Idle: 5, Age: 9}, refusal.ClientIdleTimeout, 2},
		{all, Elapsed{Running: 4, Age: 9}, 0, 0},
		{all, Elapsed{Running: 5, Transaction: 5, Age: 9}, refusal.QueryTimeout, 1},
		{all, Elapsed{Running: 1, Transaction: 52, Age: 200}, refusal.TransactionTimeout, 2},
		{all, Elapsed{Idle: 1, Age: 101}, refusal.SessionExpired, 1},
		{Limits{ClientIdle: 3}, Elapsed{Idle: 90, Transaction: 90, Age: 90}, 0, 0},
		{Limits{}, Elapsed{Idle: 1 << 60, Running: 1 << 60, Transaction: 1 << 60, Age: 1 << 60}, 0, 0},
	} {
		if got, by := tc.t.exceeded(tc.m); got != tc.want || by != tc.by {
			t.Errorf("%+v at %+v: %v by %v, want %v by %v", tc.t, tc.m, got, by, tc.want, tc.by)
		}
	}
}

func TestWhichTimeoutEndsAStall(t *testing.T) {
	t.Parallel()
	const long = 24 * time.Hour
	for name, tt := range map[string]struct {
		limits Limits
		e      Elapsed
		want   refusal.Cause
	}{
		"no timeout is set":             {Limits{}, Elapsed{Stalled: long}, 0},
		"within the timeout":            {Limits{Query: long}, Elapsed{Stalled: long}, 0},
		"query_timeout":                 {Limits{Query: time.Hour}, Elapsed{Stalled: long}, refusal.QueryTimeout},
		"the shortest":                  {Limits{Query: 9, IdleTransaction: 2, ClientIdle: 5}, Elapsed{Stalled: 3}, refusal.IdleTransactionTimeout},
		"client_idle_timeout":           {Limits{ClientIdle: 2}, Elapsed{Stalled: 3}, refusal.ClientIdleTimeout},
		"but not in a transaction":      {Limits{ClientIdle: 2}, Elapsed{Stalled: 3, Transaction: 3}, 0},
		"a client that has not stalled": {Limits{Query: 1}, Elapsed{Age: long}, 0},
	} {
		if got := tt.limits.exceededByStall(tt.e); got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
	}
}

func TestDecide(t *testing.T) {
	const grace = 10
	limits := &Limits{IdleTransaction: 2, ClientIdle: 3, Query: 4, Session: 100}
	for name, tt := range map[string]struct {
		client Client
		want   Action
	}{
		"within all limits":         {Client{Elapsed: Elapsed{Idle: 1}}, None},
		"idle":                      {Client{Elapsed: Elapsed{Idle: 4}}, Interrupt},
		"idle in a transaction":     {Client{Elapsed: Elapsed{Idle: 4, Transaction: 5}}, RollBack},
		"before a bulk load's rows": {Client{Elapsed: Elapsed{Idle: 4, Transaction: 5, Stalled: 4}}, RollBack},
		"stalled in a request":      {Client{Elapsed: Elapsed{Stalled: 4}, Busy: true}, Interrupt},
		"stopped reading":           {Client{Elapsed: Elapsed{Running: 3, Unread: 3}, Busy: true}, Interrupt},
		"reads slowly":              {Client{Elapsed: Elapsed{Running: 3, Unread: 1}, Busy: true}, None},
		"slow query":                {Client{Elapsed: Elapsed{Running: 5}, Busy: true}, Cancel},
		"cannot be cancelled":       {Client{Elapsed: Elapsed{Running: 15}, Busy: true}, Interrupt},
		"cancel in progress":        {Client{Elapsed: Elapsed{Running: 15}, Busy: true, Cancelled: true}, None},
		"cancel never completes":    {Client{Elapsed: Elapsed{Running: 35}, Busy: true, Cancelled: true}, Interrupt},
		"already interrupted":       {Client{Elapsed: Elapsed{Running: 35}, Busy: true, Cancelled: true, Enforced: true}, None},
		"session expired":           {Client{Elapsed: Elapsed{Age: 101}}, Drain},
		"already draining":          {Client{Elapsed: Elapsed{Age: 101}, Enforced: true}, None},
	} {
		if got := Decide(limits, tt.client, grace); got.Action != tt.want {
			t.Errorf("%s: got %+v, want action %d", name, got, tt.want)
		}
	}
}
