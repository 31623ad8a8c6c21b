package admincmd

import "testing"

func TestGapsAreReportedOnce(t *testing.T) {
	trace := Trace{started: map[string]bool{}, failures: map[string]string{}}
	for i, step := range []struct {
		line line
		want string // empty if the line is not printed
	}{
		{line{"node": "a", "event": "start"}, "start"},
		{line{"node": "b", "event": "start"}, "start"},
		{line{"node": "a", "node_error": "unreachable"}, "lost"},
		{line{"node": "a", "node_error": "unreachable"}, ""},
		{line{"node": "a", "event": "start"}, "lost"},
		{line{"node": "a", "event": "request"}, "request"},
		{line{"node": "a", "node_error": "unreachable"}, "lost"},
	} {
		if printed := trace.markGaps(step.line); printed != (step.want != "") || printed && step.line["event"] != step.want {
			t.Errorf("step %d: %v, printed: %v", i, step.line, printed)
		}
	}
}
