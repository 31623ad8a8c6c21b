package fleet

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// A guard that was slow to read gets the latest settings whole, and does not need the CA file.
func TestGuardGetsLargeSettings(t *testing.T) {
	t.Parallel()
	in, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	g := &guardProcess{stdin: out, ended: make(chan struct{}), unsent: make(chan guardMessage, 1)}
	defer close(g.ended)
	go g.writeMessages()
	s := redisSettings{configs.Redis{Password: "old", TLS: true, TLSCAFile: "missing.pem"}, "test", [][]byte{bytes.Repeat([]byte{1}, 2<<20)}}
	if err := g.use(s); !errors.Is(err, errGuardBusy) {
		t.Errorf("while the guard reads nothing: %v", err)
	}
	last := lastInstructions(json.NewDecoder(in), guardInstructions{})
	s.redis.Password, s.redis.TLSServerName, s.authorities = "new", "new.test", [][]byte{{2}}
	for g.use(s) != nil { // each attempt waits for the guard
		t.Log("the guard is still reading")
	}
	out.Close()
	if got := (<-last).redisSettings(); !reflect.DeepEqual(got, s) {
		t.Errorf("%+v", got.redis)
	}
}
