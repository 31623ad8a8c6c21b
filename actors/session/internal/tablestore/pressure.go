package tablestore

import (
	"sync/atomic"
	"time"
)

// PressureLasts is how long a bucket counts as short of connections after a request has waited for a save.
const PressureLasts = 10 * time.Second

// Pressure records whether a bucket's requests have recently waited for a save. Without it, the clients that are busy with
// their tables would take every free connection, and then each request would wait. It is safe for concurrent use.
type Pressure struct{ last atomic.Pointer[time.Time] }

// Note records such a wait.
func (p *Pressure) Note(now time.Time) { p.last.Store(&now) }

// Recent reports whether there was one within PressureLasts.
func (p *Pressure) Recent(now time.Time) bool {
	last := p.last.Load()
	return last != nil && now.Sub(*last) < PressureLasts
}
