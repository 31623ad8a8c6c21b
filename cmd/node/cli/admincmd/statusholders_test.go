package admincmd

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

func TestOnlyAConfirmedBlockerGetsAKill(t *testing.T) {
	const kill = "FLEET KILL BLOCKER '123456789012345-1800000000000' WHERE node = 'a-node-with-a-long-name'"
	client := row{
		"node": "n2", "bucket": "b", "finding": "client", "spid": "70", "client_node": "n2", "user": "app", "host": "TILL-7", "phase": "idle", "idle_ms": "61000",
		"blocked_requests": "9", "age_ms": "900", "kill_command": kill,
	}
	other := func(finding string) row {
		return row{"node": "n1", "bucket": "b", "finding": finding, "spid": "70", "what_helps": "The remedy."}
	}
	for _, tc := range []struct {
		blockers []row
		want     string
		likely   bool
	}{
		{[]row{other("unidentified"), client, client}, "HEAD BLOCKER b: spid 70 on n2, app from TILL-7, 1m01s, idle The server confirms that it blocks 9 requests", true},
		{[]row{other("outside")}, "HEAD BLOCKER b: spid 70 outside the pool", true},
		{[]row{other("not_blocked")}, "HELD LONGEST b: spid 60", false},
		{[]row{other("ended")}, "The remedy.", false},
		{[]row{other("no_answer")}, "This is a guess", true},
		{[]row{{"node": "n1", "node_error": "unknown command SHOW BLOCKERS"}}, "This is a guess", true},
	} {
		s := summarize(fleetsummary.Responses{
			Buckets: []row{{"node": "n1", "bucket": "b", "status": "ok", "waiting": "3", "in_use": "2"}},
			Backends: []row{
				{"state": "in use", "bucket": "b", "spid": "60", "phase": "idle", "held_ms": "9000", "idle_ms": "8000", "in_transaction": "true"},
				{"state": "in use", "bucket": "b", "spid": "61", "phase": "busy", "held_ms": "5000"},
			},
			Blockers: tc.blockers,
		}, time.Time{})
		text, wantsKill := s.Text(terminal.Screen{Width: 80}, 23), len(tc.blockers) > 1
		expect(t, text, tc.want)
		if len(s.Holders) != 1 || s.Holders[0].LikelyBlocker != tc.likely || strings.Contains(text, "KILL") != wantsKill || strings.Contains(text, kill) != wantsKill {
			t.Errorf("%+v\n%s", s.Holders, text)
		}
	}
}
