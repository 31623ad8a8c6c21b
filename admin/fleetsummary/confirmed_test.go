package fleetsummary

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestConfirmedBlockerLastsOnlyWhileClientsWait(t *testing.T) {
	for waiting, stalled := range map[string]bool{"4": true, "0": false} {
		s := Summarize(Responses{
			Buckets:  []row{{"node": "n", "bucket": "b", "status": "ok", "waiting": waiting, "limit": "50"}},
			Blockers: []row{{"node": "n", "bucket": "b", "finding": "client", "spid": "60", "blocked_connections": "22", "stalls_pool": "true"}},
			Pooling:  []row{{"node": "n", "bucket": "b", "diagnosis": "idle_holders", "what_helps": "Set idle_transaction_timeout."}},
		}, time.Time{})
		named := strings.Contains(fmt.Sprint(s.ProblemTexts()), "spid 60 blocks 22 of 50")
		endsAllEdits := strings.Contains(fmt.Sprint(s.AdviceTexts()), "idle_transaction_timeout")
		if named != stalled || (len(s.Holders) > 0) != stalled || endsAllEdits == stalled {
			t.Errorf("%s waiting: %+v", waiting, s)
		}
	}
}

func TestSmallChainsThatStallThePoolAreAProblem(t *testing.T) {
	for _, stalls := range []bool{true, false} {
		s := Summarize(Responses{
			Buckets:  []row{{"node": "n", "bucket": "b", "status": "ok", "waiting": "4", "limit": "50"}},
			Blockers: []row{{"node": "n", "bucket": "b", "finding": "client", "spid": "60", "blocked_connections": "12", "stalls_pool": fmt.Sprint(stalls)}},
		}, time.Time{})
		if strings.Contains(fmt.Sprint(s.ProblemTexts()), "spid 60 blocks 12 of 50") != stalls {
			t.Errorf("with stalls_pool %t: %v", stalls, s.ProblemTexts())
		}
	}
}

func TestBufferedResultIsNotBlamed(t *testing.T) {
	r := row{"bucket": "b", "phase": "busy", "pins": "temp_table", "held_ms": "9000", "unread_ms": "8000"}
	if h := holderOf(r); h.UnreadMS != 8000 || h.InactiveMS != 8000 {
		t.Errorf("a result that keeps its request running: %+v", h)
	}
	r["idle_ms"] = "8000"
	if h := holderOf(r); h.Phase != "idle" || h.UnreadMS != 0 || h.InactiveMS != 0 {
		t.Errorf("a buffered result: %+v", h)
	}
	r["in_transaction"] = "true"
	if h := holderOf(r); h.UnreadMS != 0 || h.InactiveMS != 8000 {
		t.Errorf("a buffered result in a transaction: %+v", h)
	}
}
