package gossip

import "testing"

func TestUrgentMessagesOvertakeAFullQueue(t *testing.T) {
	o := newOutbox()
	for o.push(outgoing{msg: []byte("normal")}, false) {
	}
	for _, text := range []string{"first", "second"} {
		if !o.push(outgoing{msg: []byte(text)}, true) {
			t.Fatalf("%s was refused", text)
		}
	}
	if n := o.len(); n != queueMessages+2 {
		t.Errorf("%d messages are queued", n)
	}
	for _, want := range []string{"first", "second", "normal"} {
		select {
		case <-o.ready:
		default:
			t.Fatalf("no signal for %s", want)
		}
		if m, _ := o.pop(); string(m.msg) != want {
			t.Errorf("got %q, want %q", m.msg, want)
		}
	}
}
