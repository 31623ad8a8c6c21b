package lifecycle

import "testing"

func TestPhasesFollowInOrder(t *testing.T) {
	for name, c := range map[string]struct {
		entered       []Phase
		want, drained Phase
	}{
		"shutdown":                 {[]Phase{Serving, Stopping}, Stopping, Draining},
		"failed upgrade":           {[]Phase{Serving, HandingOver, Serving}, Serving, Draining},
		"upgrade":                  {[]Phase{Serving, HandingOver, Previous}, Previous, Retiring},
		"no return from upgrade":   {[]Phase{Serving, HandingOver, Previous, Serving, Stopping}, Previous, Retiring},
		"no return from its drain": {[]Phase{Serving, HandingOver, Retiring, Previous}, Retiring, Retiring},
		"no upgrade in a shutdown": {[]Phase{Serving, Stopping, HandingOver, Serving}, Stopping, Draining},
	} {
		var p Process
		for _, next := range c.entered {
			p.Enter(next)
		}
		got := p.Phase()
		p.Drain()
		if got != c.want || p.Phase() != c.drained {
			t.Errorf("%s: phase %d, and %d in a drain; want %d and %d", name, got, p.Phase(), c.want, c.drained)
		}
	}
}
