package node_test

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// changeEachKey changes one value of a configuration group at a time, and calls check meanwhile.
func changeEachKey(t *testing.T, group reflect.Value, check func()) {
	for i := range group.NumField() {
		v := group.Field(i)
		if !v.CanSet() {
			continue
		}
		before := reflect.ValueOf(v.Interface())
		switch {
		case v.Kind() == reflect.Struct:
			changeEachKey(t, v, check)
			continue
		case v.Kind() == reflect.Bool:
			v.SetBool(!v.Bool())
		case v.Kind() == reflect.String:
			v.SetString("x" + v.String())
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
		case v.Kind() == reflect.Slice:
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		case v.Kind() == reflect.Map:
			v.Set(reflect.MakeMap(v.Type()))
		case v.CanInt():
			v.SetInt(v.Int() + 1)
		case v.CanFloat():
			v.SetFloat(v.Float() + 1)
		default:
			t.Fatalf("cannot change a %v", v.Type())
		}
		check()
		v.Set(before)
	}
}

func TestManualListsTheKeysThatMakeAnUpgradeDrain(t *testing.T) {
	config := func() *configs.Config {
		c := nodetest.Config()
		c.Proxy.ListenPort = 1433
		c.Proxy.HealthCheckPort = 8080
		c.Admin.DebugAddr = "localhost:6060"
		c.Redis.Addrs = []string{"redis:6379"}
		c.Limits.Witnesses = []string{"node-1"}
		return c
	}
	old, next := config(), config()
	var draining, documented []string
	changeEachKey(t, reflect.ValueOf(next).Elem(), func() {
		if upgrade.LayoutOf(old).Conflict(upgrade.LayoutOf(next)) != nil {
			d := configs.Compare(old, next)
			draining = slices.Concat(draining, d.Restart, d.Live)
		}
	})
	manual, err := os.ReadFile("../../../docs/operations.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(manual)) {
		if keys, _, found := strings.Cut(line, "| The node drains first"); found {
			documented = append(documented, regexp.MustCompile(`\w+\.\w+`).FindAllString(keys, -1)...)
		}
	}
	slices.Sort(draining)
	slices.Sort(documented)
	if !slices.Equal(draining, documented) {
		t.Errorf("an upgrade drains for\n%v, but the manual lists\n%v", draining, documented)
	}
}

// This test rotates gossip.secret_key as in docs/security.md, and then recovery.key as in the
// configuration reference. During each step, a client moves between old and new nodes.
func TestKeyRotationKeepsRecovery(t *testing.T) {
	t.Parallel()
	const first, second, third = recoveryKey, anotherKey, "dGhlIHRoaXJkIHNlY3JldA=="
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
	start := func(gossip, key, other configs.Secret) *nodetest.Node {
		c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1", "app2"))
		c.Proxy.Pooling = configs.PoolingTransaction
		c.Gossip.SecretKey = gossip
		c.Recovery.Key = key
		c.Recovery.OtherKey = other
		return nodetest.Start(t, c)
	}
	steps := []*nodetest.Node{start(first, "", ""), start(second, first, ""), start(second, first, third), start(second, third, first), start(second, third, "")}
	d := newRecoveringClient(t, steps[0], "SqlClient")
	d.do(manySettings)
	want := d.sessionState()
	for i, next := range steps[1:] {
		for _, n := range []*nodetest.Node{next, steps[i], next} {
			if err := d.resume(n); err != nil {
				t.Fatalf("step %d: %v", i+1, err)
			}
			if got := d.sessionState(); got != want {
				t.Fatalf("step %d: the session is %s, want %s", i+1, got, want)
			}
		}
	}
}
