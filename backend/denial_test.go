package backend

import (
	"errors"
	"net"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend/census"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// targetWithStandby returns a target in virtual time whose login has succeeded at the primary. A standby without
// scripts cannot be reached.
func targetWithStandby(t *testing.T, primary, standby []tdstest.Script) *Target {
	tg := target(tdstest.NewServerOn(t, testnet.Listen(t), primary...))
	tg.FailoverAddresses = []string{tdstest.NewServerOn(t, testnet.Listen(t), standby...).Addr()}
	tg.DialContext = testnet.DialHook(t)
	tg.SkipResetCheck = true
	tg.Servers = NewServers(nil)
	tg.Servers.recordPrimary(tg, login(), tg.Address, "", &Answer{Database: "db"}, accessWritable, time.Now())
	return tg
}

func TestDenialOrFailover(t *testing.T) {
	t.Parallel()
	type scripts = []tdstest.Script
	const served, waits = 0, -1
	closed, online, primary := refuse(4060, 18456), report(stateOnline), accept(tdstest.DoneAnswer)
	silent := tdstest.Script{plain(), func(c *tdstest.ServerConn) error {
		_, err := c.Receive()
		return err
	}}
	closedAt := func(server string) tdstest.Script {
		return tdstest.Script{plain(), tdstest.LoginFail(tds.ServerError{Number: 4060, Class: 14, Server: server})}
	}
	for name, tc := range map[string]struct {
		primary, standby scripts
		want             int32
	}{
		"no access":                 {scripts{refuse(916)}, nil, 916},
		"logon trigger":             {scripts{refuse(17892)}, scripts{refuse(976)}, 17892},
		"firewall":                  {scripts{refuse(40615)}, nil, 40615},
		"standby lacks the login":   {scripts{refuse(17892)}, scripts{refuse(18456)}, 17892},
		"no user":                   {scripts{closed, online, closed}, nil, 4060},
		"no user, and a mirror":     {scripts{closed, online, closed}, scripts{refuse(954, 4060)}, 4060},
		"default database":          {scripts{refuse(4064), online, refuse(4064)}, nil, 4064},
		"error 942":                 {scripts{refuse(942), online, refuse(942)}, nil, 942},
		"trigger of an old primary": {scripts{refuse(17892)}, scripts{primary}, served},
		"just recovered":            {scripts{closed, online, primary}, nil, served},
		"just failed over":          {scripts{closed, online, closed}, scripts{refuse(976), primary}, served},
		"trigger of the standby":    {nil, scripts{refuse(17892)}, waits},
		"denial with a role error":  {scripts{refuse(916, 976)}, nil, waits},
		"recovering":                {scripts{closed, report(stateRecovering), closed}, nil, waits},
		"damaged":                   {scripts{closed, report(stateOther), closed}, nil, waits},
		"master is denied":          {scripts{closed, refuse(18456), closed}, nil, waits},
		"master is silent":          {scripts{closed, silent, closed}, nil, waits},
		"a reason":                  {scripts{refuse(4060, 922), online, closed}, nil, waits},
		"resolving at first":        {scripts{closed, online, closed}, scripts{refuse(4060, 983), refuse(976)}, waits},
		"resolving later":           {scripts{closed, online, closed}, scripts{refuse(976), refuse(983)}, waits},
		"another error later":       {scripts{closed, online, refuse(942)}, nil, waits},
		"the same server later":     {scripts{closedAt("A"), online, closedAt("A")}, nil, 4060},
		"another server later":      {scripts{closedAt("A"), online, closedAt("B")}, nil, waits},
	} {
		t.Run(name, func(t *testing.T) {
			testnet.Virtual(t, func(t *testing.T) {
				began := time.Now()
				c, err := Dial(t.Context(), targetWithStandby(t, tc.primary, tc.standby), login(), Key{})
				if err == nil {
					c.Close()
				}
				if (err == nil) != (tc.want == served) || errors.Is(err, ErrNoPrimary) != (tc.want == waits) || tc.want > 0 && !refusedWith(err, tc.want) {
					t.Errorf("got %v; waits: %t", err, errors.Is(err, ErrNoPrimary))
				}
				if took := time.Since(began); took > denialCheckTimeout+time.Second {
					t.Errorf("the search took %v of virtual time", took)
				}
			})
		})
	}
}

// A denied login must not end up at a readable secondary, which would retire the connections to the primary.
func TestDenialOutlastsTheGracePeriods(t *testing.T) {
	t.Parallel()
	closed, online := refuse(4060), report(stateOnline)
	for number, primary := range map[int32][]tdstest.Script{17892: {refuse(17892)}, 4060: {closed, online, closed, closed, online, closed}} {
		testnet.Virtual(t, func(t *testing.T) {
			tg := targetWithStandby(t, primary, []tdstest.Script{accept(tdstest.IntRows(1))})
			for range 2 {
				if _, err := Dial(t.Context(), tg, login(), Key{}); !refusedWith(err, number) || errors.Is(err, ErrNoPrimary) {
					t.Fatalf("got %v, want error %d", err, number)
				}
				testwait.Pause(t.Context(), refusedGrace)
			}
		})
	}
}

// The primary's master does not show the database's state at a replica to which it routes logins.
func TestRefusalAfterARedirectIsNoDenial(t *testing.T) {
	t.Parallel()
	testnet.Virtual(t, func(t *testing.T) {
		l := testnet.Listen(t)
		tdstest.NewServerOn(t, l, refuse(4060))
		at := l.Addr().(*net.TCPAddr)
		route := tds.EnvChange{Type: tds.EnvRouting, Routing: tds.Routing{Server: at.IP.String(), Port: uint16(at.Port)}}
		redirect := tdstest.Script{plain(), tdstest.LoginOK(route.Append(nil))}
		tg := targetWithStandby(t, []tdstest.Script{redirect, report(stateOnline), redirect}, nil)
		if _, err := Dial(t.Context(), tg, login(), Key{}); !errors.Is(err, ErrNoPrimary) {
			t.Errorf("got %v", err)
		}
	})
}

func TestUntriedStandbyMayBePrimary(t *testing.T) {
	t.Parallel()
	for _, number := range []int32{916, 4060} {
		s := (&Target{Address: "a:1", FailoverAddresses: []string{"b:1"}}).Search(login())
		s.Failed(s.Next(), &LoginError{Errors: []*tds.ServerError{{Number: number}}})
		s.Failed(s.Next(), census.ErrFull)
		if err := s.Err(); !errors.Is(err, ErrNoPrimary) || s.possibleDenial() != nil {
			t.Errorf("error %d: got %v", number, err)
		}
	}
}
