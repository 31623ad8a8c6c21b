package trace

import (
	"strconv"
	"testing"
	"testing/synctest"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

func ofShop(l *Line) bool { return l.App == "shop" }

func TestSlowReaderLosesLines(t *testing.T) {
	var h Hub
	if b, err := h.Fetch("a", ofShop); err != nil || !b.Started {
		t.Fatal(b, err)
	}
	for range 10 * maxLines {
		h.Add(Line{Client: Client{App: "shop"}})
		h.Add(Line{Client: Client{App: "other"}})
	}
	if b, _ := h.Fetch("a", ofShop); len(b.Lines) != maxLines || b.Lost != 9*maxLines || b.Started {
		t.Errorf("%d lines, %d lost", len(b.Lines), b.Lost)
	}
	if b, ok := h.Stop("a"); !ok || len(b.Lines)+b.Lost > 0 || h.On() {
		t.Errorf("%+v, on: %v", b, h.On())
	}
}

func TestTracesAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Hub
		for i := range maxTraces + 1 {
			if _, err := h.Fetch(strconv.Itoa(i), ofShop); (err != nil) != (i == maxTraces) {
				t.Errorf("trace %d: %v", i, err)
			}
		}
		for range 3 {
			testwait.Pause(t.Context(), expiry/2)
			if b, _ := h.Fetch("0", ofShop); b.Started {
				t.Error("a trace with a reader has expired")
			}
		}
		testwait.Pause(t.Context(), 2*expiry)
		if h.On() {
			t.Error("abandoned traces still run")
		}
	})
}
