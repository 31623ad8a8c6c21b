package loginvalues

import (
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

const all = statement.LoginHostName | statement.LoginAppName | statement.LoginProcessID

var (
	hello = &tds.Login7{HostName: "web1", ClientPID: 7}
	key   = backend.Key{User: "app", AppName: "shop", OtherApps: true}
)

// A backend that is requested with specific login values has them all. A shared one has none.
func TestRequestedBackendHasTheValues(t *testing.T) {
	own := Of(hello, &key, &backend.Match{DetectHost: true})
	for needs := range all + 1 {
		r := bucket.Request{Key: key}
		own.Request(&r, needs)
		if !r.OwnAppName {
			r.Key.AppName = "another"
		}
		if got := own.Lacking(all, &key, &r.Key); got != all&^needs {
			t.Errorf("needs %03b: lacks %03b", needs, got)
		}
	}
}

func TestConfigurationTurnsDetectionOff(t *testing.T) {
	if own := Of(hello, new(backend.Key), new(backend.Match)); own.Detected(all) != 0 || own.Lacking(all, &key, new(backend.Key)) != 0 {
		t.Errorf("detects %03b", own.Detected(all))
	}
}

func TestEachValueHasAWarning(t *testing.T) {
	if names, every := Warnings(statement.LoginNames), Warnings(all); len(names) != 2 || len(every) != 3 {
		t.Errorf("%q, and %q", names, every)
	}
}
