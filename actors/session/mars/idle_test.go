package mars

import (
	"testing"
	"time"
)

func TestOtherLanesKeepAClientActive(t *testing.T) {
	main := New(nil, nil, nil)
	m := main.mars
	active := func() bool { return main.OthersIdleFor() < time.Hour }
	if active() {
		t.Error("active without another lane")
	}
	branch := &Lane{mars: m, branch: true, stream: new(stream)}
	m.branches = []*Lane{branch}
	if !active() {
		t.Error("not active while a branch runs")
	}
	branch.blocked = true
	if active() {
		t.Error("active although it reads neither result")
	}
	branch.stream = nil
	m.advancedAt = time.Since(epoch)
	if !active() {
		t.Error("not active just after a branch's response")
	}
}
