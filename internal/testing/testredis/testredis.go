// Package testredis runs an installed Redis server for a test.
package testredis

import (
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

// Launch runs program, such as redis-server, on the loopback address addr until stop is called or the test ends. It
// waits until the server responds, and skips the test if the program is not installed.
func Launch(t testing.TB, program, addr string, args ...string) (stop func()) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("%s is not installed", program)
	}
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, append(args, "--bind", "127.0.0.1", "--port", port)...)
	var output strings.Builder
	cmd.Stdout = &output
	cmd.Stderr = &output
	cmd.WaitDelay = time.Second // a forked child may keep the pipe open
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("log of %s at %s:\n%s", program, addr, &output)
		}
	})
	t.Cleanup(stop)
	c := Client(t, addr)
	testwait.Until(t, program+" responds", func() bool { return c.Ping(t.Context()).Err() == nil })
	return stop
}

// Client returns a client without credentials, which is closed when the test ends.
func Client(t testing.TB, addr string) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, DisableIdentity: true, PoolSize: 2, MaxRetries: 5})
	t.Cleanup(func() { _ = c.Close() })
	return c
}
