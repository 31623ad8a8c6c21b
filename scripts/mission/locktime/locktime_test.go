package locktime

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestHoldIsReported(t *testing.T) {
	sites.Clear()
	synctest.Test(t, func(*testing.T) {
		var m Mutex[struct {
			_ int `site:"one"`
		}]
		m.Lock()
		<-time.After(2 * time.Second)
		m.Unlock()
	})
	var page strings.Builder
	WriteMetrics(&page)
	if want := Seconds + `{site="one"} 2` + "\n"; !strings.Contains(page.String(), want) {
		t.Errorf("no %q in\n%s", want, &page)
	}
}
