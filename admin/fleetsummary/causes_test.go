package fleetsummary

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

func TestLikelyBlocker(t *testing.T) {
	var (
		report    = row{"spid": "1", "database": "other", "phase": "busy", "held_ms": "90000"}
		victim    = row{"spid": "2", "database": "Shop", "phase": "busy", "held_ms": "5000", "in_transaction": "true"}
		forgotten = row{"spid": "3", "database": "shop", "phase": "idle", "held_ms": "6000", "idle_ms": "6000", "in_transaction": "true"}
		elsewhere = row{"spid": "4", "database": "third", "phase": "idle", "held_ms": "80000", "idle_ms": "80000", "in_transaction": "true"}
		working   = row{"spid": "5", "database": "shop", "phase": "idle", "held_ms": "70000", "idle_ms": "3", "in_transaction": "true"}
		job       = row{"spid": "6", "database": "shop", "phase": "idle", "held_ms": "70000", "idle_ms": "70000", "pins": "app_lock ?"}
		nextJob   = row{"spid": "7", "database": "shop", "phase": "busy", "held_ms": "5000", "statement": "EXEC sp_getapplock ?"}
		unread    = row{"spid": "8", "database": "shop", "phase": "busy", "held_ms": "6000", "unread_ms": "6000"}
		writer    = row{"spid": "10", "database": "shop", "phase": "busy", "held_ms": "6000", "in_transaction": "true", "may_have_written": "true"}
	)
	for name, tc := range map[string]struct {
		rows   []row
		spid   int64
		blocks bool
	}{
		"a forgotten transaction":   {[]row{report, elsewhere, working, job, victim, forgotten}, 3, true},
		"an unread result":          {[]row{report, victim, unread}, 8, true},
		"an application lock":       {[]row{report, nextJob, job}, 6, true},
		"a lock that no one wants":  {[]row{report, job}, 1, false},
		"no victim in its database": {[]row{report, victim, elsewhere}, 4, false},
		"a running writer":          {[]row{report, victim, elsewhere, writer}, 10, false},
		"a writer that is a victim": {[]row{victim, writer, forgotten}, 3, true},
		"between two statements":    {[]row{report, victim, working}, 1, false},
	} {
		for _, waiting := range []string{"0", "4"} {
			a := Responses{
				Buckets: []row{{"node": "n", "bucket": "b", "status": "ok", "in_use": "5", "waiting": waiting}},
				Pooling: []row{{"node": "n", "bucket": "b", "diagnosis": "slow_responses", "why": "slow responses: 3 of 3"}},
			}
			for _, r := range tc.rows {
				r = maps.Clone(r)
				r["bucket"], r["state"], a.Backends = "b", "in use", append(a.Backends, r)
			}
			s := Summarize(a, time.Time{})
			if !s.OK() || (len(s.Advice) == 0) != tc.blocks {
				t.Errorf("%s: %s, with the advice %+v", name, s.Status, s.Advice)
			}
			if waiting == "0" && !tc.blocks {
				if len(s.Holders) > 0 {
					t.Errorf("%s: a harmless client is named without a queue: %+v", name, s.Holders)
				}
			} else if len(s.Holders) != 1 || s.Holders[0].SPID != tc.spid || s.Holders[0].LikelyBlocker != tc.blocks ||
				s.Holders[0].Suspect != (!tc.blocks && tc.spid != 1) {
				t.Errorf("%s, %s waiting: %+v", name, waiting, s.Holders)
			}
		}
	}
}

func TestSeveralCandidates(t *testing.T) {
	victim := row{"database": "shop", "phase": "busy", "held_ms": "500000", "running_ms": "20000"}
	idle := func(spid, ms, wrote string) row {
		return row{"spid": spid, "database": "shop", "phase": "idle", "held_ms": ms, "idle_ms": ms, "in_transaction": "true", "may_have_written": wrote}
	}
	for name, tc := range map[string]struct {
		rows []row
		want []int64
	}{
		"one":                {[]row{idle("1", "21000", "false")}, []int64{1}},
		"a writer":           {[]row{idle("1", "21000", "false"), idle("2", "22000", ""), idle("3", "2000", "true")}, []int64{3, 2, 1}},
		"idle just before":   {[]row{idle("1", "23000", ""), idle("2", "21000", ""), idle("3", "5000", "")}, []int64{2, 1, 3}},
		"all idle for long":  {[]row{idle("1", "60000", "true"), idle("2", "90000", "true")}, []int64{2, 1}},
		"more than are kept": {slices.Repeat([]row{idle("1", "60000", "")}, 9), []int64{1, 1, 1, 1}},
	} {
		h := chooseHolder(append(tc.rows, victim), nil)
		got := []int64{h.SPID}
		for _, other := range h.OtherCandidates {
			got = append(got, other.SPID)
		}
		if !h.LikelyBlocker || !slices.Equal(got, tc.want) || h.Candidates != len(tc.rows) || h.Warning == "" {
			t.Errorf("%s: %v, %+v", name, got, h)
		}
	}
}

func TestRejectedBucketLoginIsAdvice(t *testing.T) {
	s := Summarize(Responses{Pooling: []row{{"node": "n", "bucket": "b", "diagnosis": "bucket_login_rejected", "why": "bucket login rejected: x", "what_helps": "y"}}}, time.Time{})
	if want := []Advice{{Node: "n", Bucket: "b", Text: "bucket login rejected: x", Remedy: "y"}}; !s.OK() || !slices.Equal(s.Advice, want) {
		t.Errorf("%s, with the advice %+v", s.Status, s.Advice)
	}
}

func TestRemedyNamesTheSetting(t *testing.T) {
	rejected := status.JoinList([]string{"the ledger is unreachable", "ledger calls are failing: ledger: sync: WRONGPASS invalid username-password pair"})
	if got := status.ProblemsOf(row{"problems": rejected})[0].Diagnosis.Remedy(); !strings.Contains(got, "redis.password") {
		t.Errorf("a wrong Redis password: %q", got)
	}
	s := Summarize(Responses{Buckets: []row{{"node": "n", "bucket": "b", "status": "full", "error": "17809"}}}, time.Time{})
	if len(s.Problems) != 1 || !strings.Contains(s.Problems[0].Remedy, "Lower max_connections") {
		t.Errorf("a full server: %+v", s.Problems)
	}
}

func TestRemedyForAnUnreachableServer(t *testing.T) {
	for diagnosis, want := range map[string]string{"no_encryption": "Enable encryption", "cannot_connect": "host and port", "slow_logins": "logins are slow", "": ""} {
		if got := serverRemedy(row{"status": "unreachable", "diagnosis": diagnosis}); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q", diagnosis, got)
		}
	}
}
