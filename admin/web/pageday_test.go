package web_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/history"
)

// showDay makes the page draw the given history of bucket b1.
func (b *chromium) showDay(f *frontend, day history.Chart) {
	b.t.Helper()
	f.answer("/debug/history", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(day) // the browser may have left
	})
	b.choose("day-bucket", "b1")
}

func TestPageDrawsTheMeasuredDay(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 5)
	connectFrom(t, n, 2, "till", "TILL", pinCursor)
	b.openPage(n)
	b.awaitText("day", "open edits 0, pins 2, running requests ")
	b.awaitText("day", "limit 5")
	b.expectNoComplaints()
}

func TestPageStacksTheDayUnderTheLimit(t *testing.T) {
	b := startChromium(t)
	f := b.openThroughFrontend(startPooledNode(t, 5))
	day := history.Chart{Bucket: "b1", StepSeconds: 300, Points: []history.Point{}}
	b.showDay(f, day)
	b.awaitText("day", "Nothing has been measured yet")

	day.Missing = []history.Missing{{Node: "node-9", Error: "timeout"}}
	day.Points = []history.Point{
		{Edits: 20, Pins: 10, Running: 10, Limit: 50, LongestWait: 0.2, State: history.StateMeasured},
		{Edits: 50, Limit: 50, LongestWait: 99, State: history.StateObserved},
		{Edits: 10, Limit: 50, LongestWait: 4.5, State: history.StateMeasured},
	}
	for i := range day.Points {
		day.Points[i].Time = time.Unix(int64(i*day.StepSeconds), 0)
	}
	b.showDay(f, day)
	for _, text := range []string{"open edits 20, pins 10, running requests 10, limit 50, longest wait 200 ms", "longest wait: 4.5 s at ", "No answer from node-9"} {
		b.awaitText("day", text)
	}
	// drawnAt returns the topmost area at a step and a number of connections, which it measures against the limit's line.
	b.eval(`var drawnAt = (step, n) => {
		const point = new DOMPoint(step + 0.5, 100 - (100 - document.querySelector("#day path.limit").getBBox().y) * n / 50);
		return [...document.querySelectorAll("#day .connections path:not(.limit)")].findLast((p) => p.isPointInFill(point))?.getAttribute("class") ?? "nothing";
	}`)
	for at, want := range map[[2]int]string{
		{0, 19}: "open_edits", {0, 21}: "pins", {0, 31}: "running_requests", {0, 41}: "nothing", {1, 5}: "gap", {2, 9}: "open_edits", {2, 11}: "nothing",
	} {
		b.awaitValue(fmt.Sprintf("drawnAt(%d, %d)", at[0], at[1]), want)
	}
	b.eval(`{ const plot = document.querySelector("#day svg"), box = plot.getBoundingClientRect();
		plot.dispatchEvent(new PointerEvent("pointerdown", {bubbles: true, clientX: box.left + box.width / 2})) }`)
	b.awaitText("day", ": observe mode")
	b.expectNoComplaints()
}
