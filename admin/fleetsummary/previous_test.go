package fleetsummary

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestTheServingProcessDecidesWhetherANodeDrains(t *testing.T) {
	for _, serving := range []string{"ok", "draining"} {
		for _, previous := range []string{"ok", "draining"} {
			s := Summarize(Responses{
				Versions: []row{{"node": "a", "draining": fmt.Sprint(serving != "ok")}, {"node": "a", "draining": fmt.Sprint(previous != "ok")}},
				Health:   []row{{"node": "a", "status": serving}, {"node": "a", "status": previous, "previous_process": "1 client"}},
			}, time.Time{})
			if s.Nodes[0].Status != serving || s.OK() != (serving == "ok") {
				t.Errorf("serving %s, previous %s: %+v", serving, previous, s)
			}
		}
	}
}

func TestARelayIsListedOnce(t *testing.T) {
	health := row{"node": "a", "status": "ok", "relays": "pid 7"}
	s := Summarize(Responses{Versions: []row{{"node": "a"}}, Health: []row{health, health}}, time.Time{})
	if !s.OK() || strings.Count(fmt.Sprint(s.Advice), "pid 7") != 1 {
		t.Errorf("%+v", s)
	}
}
