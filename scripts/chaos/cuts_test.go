package main

import (
	"slices"
	"strings"
	"testing"
)

// A path that two faults cut is restored when both have ended.
func TestCutsThatOverlap(t *testing.T) {
	var done []string
	c := &cuts{faultsByPath: map[string]int{}, change: func(verb string, ways []string) error {
		done = append(done, verb+" "+strings.Join(ways, ","))
		return nil
	}}
	var mend []func() error
	for _, ways := range [][]string{{"b", "a"}, {"b", "c"}, {"b"}} {
		end, err := c.add(ways)
		if err != nil {
			t.Fatal(err)
		}
		mend = append(mend, end)
	}
	for _, end := range mend {
		if err := end(); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"add a,b", "add c", "delete a", "delete c", "delete b"}; !slices.Equal(done, want) {
		t.Errorf("%q, want %q", done, want)
	}
}
