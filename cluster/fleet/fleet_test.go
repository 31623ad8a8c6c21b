package fleet

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

func TestCallTimeout(t *testing.T) {
	defaults := configs.Defaults()
	if got := callTimeout(limits.Params{Hold: defaults.Limits.HoldTime, Heartbeat: 100 * time.Millisecond}); got != defaults.Redis.ReadTimeout {
		t.Errorf("a call is abandoned after %v, and redis.read_timeout is %v", got, defaults.Redis.ReadTimeout)
	}
	for hold := time.Second; hold < time.Hour; hold *= 2 {
		if got := callTimeout(limits.Params{Hold: hold, Heartbeat: hold / 3}); got <= 0 || 3*got > hold/2 {
			t.Errorf("three calls of %v do not fit into half of the slot timeout of %v", got, hold)
		}
	}
}
