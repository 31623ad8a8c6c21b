package console_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

func TestHoldersOfAllNodes(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 20)
	for _, name := range nodetest.Names(2) {
		c := f.Config(name)
		c.Proxy.Pooling, c.Admin.Users = configs.PoolingTransaction, nodetest.ConsoleConfig().Admin.Users
		c.Buckets = append(c.Buckets, nodetest.Bucket("small", f.SQL, 3))
		c.Routes = []configs.Route{{AppName: "till", Bucket: "small"}, {Bucket: "bucket-001"}}
		f.Start(c)
	}
	f.AwaitGrants()
	hold := func(node int, app, host, batch string) {
		nodetest.One[int](t, f.Nodes[node].Conn(t, "app1", "app name", app, "workstation id", host), batch)
	}
	const appLock, cursor = "EXEC sp_getapplock 'a', 'Shared', 'Session' SELECT 1", "DECLARE c CURSOR GLOBAL FOR SELECT 1 SELECT 1"
	hold(0, "office", "OFFICE-1", cursor)
	hold(1, "till", "TILL-1", cursor)
	hold(0, "till", "TILL-2", appLock)
	hold(1, "till", "TILL-3", cursor)

	n := f.Nodes[0]
	op := console.New(t.Context(), n.Config, n, n.Status(), slog.New(slog.DiscardHandler)).Open(&tds.Login7{UserName: configs.RoleStats, Password: nodetest.Password}, 0, "")
	for command, want := range map[string][]string{
		"SHOW HOLDERS LIMIT 4": {
			"small TILL-1 node-2 pinned: cursor 2", "small TILL-2 node-1 pinned: app_lock 1", "small TILL-3 node-2 pinned: cursor 2", "bucket-001 OFFICE-1 node-1 pinned: cursor 1",
			"3 pinned: cursor",
		},
		"FLEET SHOW HOLDERS SMALL LIMIT 1":   {"small TILL-1 node-2 pinned: cursor 2", "3 connections; 2 pinned: cursor; 1 pinned: app_lock. Rows left out: 2."},
		"SHOW HOLDERS WHERE host = 'till-2'": {"small TILL-2 node-1 pinned: app_lock 1", "1 connection; 1 pinned: app_lock."},
	} {
		nodetest.Eventually(t, command+" lists "+strings.Join(want, ", "), func() bool {
			a := op.Run(t.Context(), command)
			if a.Err != nil {
				return false
			}
			var got []string
			for _, r := range status.Rows(status.Table(a.Results[0])) {
				got = append(got, fmt.Sprint(r["bucket"], " ", r["host"], " ", r["node"], " ", r["reason"], " ", r["reason_total"]))
			}
			last := len(want) - 1
			return slices.Equal(got, want[:last]) && strings.Contains(a.Results[0].Message, want[last])
		})
	}
	for _, command := range []string{"SHOW HOLDERS nowhere", "SHOW HOLDERS small twice"} {
		if a := op.Run(t.Context(), command); a.Err == nil {
			t.Errorf("%s: %+v", command, a.Results)
		}
	}
}
