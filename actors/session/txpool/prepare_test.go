package txpool

import "testing"

// A backend that no other client has used may still have one of the client's older identity values.
func TestBackendIsResetAfterAWriteElsewhere(t *testing.T) {
	for _, wrote := range []bool{false, true} {
		c, r, _, _ := aboutToSend(t)
		c.state.Values().RanElsewhere(wrote)
		if err := (preparation{c, r, c.session(), r.link()}).restoreSettings(); err != nil {
			t.Fatal(err)
		}
		if got := c.session().NeedsReset(); got != wrote {
			t.Errorf("wrote elsewhere: %t, but a reset is due: %t", wrote, got)
		}
	}
}
