package entraoffer

import (
	"sync/atomic"

	"sluice.internal/sluice.git/actors/bucket/prelogin"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/tds"
)

// probeBucket starts to find out whether b's server offers Entra ID, and returns without waiting.
// The callback done gets the result.
func probeBucket(b *session.Bucket, done func(probeResult)) {
	var result atomic.Uint32
	prelogin.Probe{
		Federated: true,
		Responded: func(p tds.PreLogin) {
			a := notOffered
			if p.FedAuthRequired != 0 {
				a = offered
			}
			result.Store(uint32(a))
		},
		Done: func() { done(probeResult(result.Load())) },
	}.Start(b.Governor)
}
