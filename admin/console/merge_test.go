package console

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
)

func TestMergeNamesNodesWithoutAnAnswer(t *testing.T) {
	a, b := status.NewTable("n:i", "result"), status.NewTable("result", "new:b", "node")
	a.Add(1<<60+1, "did a")
	b.Add("did b", true, "b")
	a.LeftOut, b.LeftOut = 3, 4
	all := append([]outcome{{node: "a", reply: newReply(a, nil)}, {node: "b", reply: newReply(b, nil)}}, outcomes([]fleet.Result{{Node: "c", Err: fleet.ErrNoAnswer}})...)

	got, err := merge(parsedStatement{verb: "SHOW"}, all)
	want := [][]any{{"a", int64(1<<60 + 1), "did a", nil, nil}, {"b", nil, "did b", true, nil}, {"c", nil, nil, nil, "timed out waiting for a response"}}
	if err != nil || !reflect.DeepEqual(got.Rows, want) || !strings.HasPrefix(got.Message, "No rows from c: timed out waiting for a response. Rows left out: 7.") {
		t.Errorf("SHOW: %v, %q, %v", got.Rows, got.Message, err)
	}
	if _, err = merge(parsedStatement{verb: "KILL"}, all); err == nil || !strings.HasSuffix(err.Detail, "Not confirmed by c: timed out waiting for a response. Done on a: did a; b: did b") {
		t.Errorf("KILL: %v", err)
	}
	for i := range 1000 {
		all = append(all, outcomes([]fleet.Result{{Node: fmt.Sprint("n", i), Err: fleet.ErrUnreachable}})...)
	}
	if _, err = merge(parsedStatement{verb: "KILL"}, all); err == nil || len(err.Detail) > 2047 || !strings.Contains(err.Detail, " more. Done on a") {
		t.Errorf("with many nodes: %v", err)
	}
}

func TestEachNodeAppliesItsOwnRoles(t *testing.T) {
	here := configs.Admin{Token: "here", Users: []configs.AdminUser{{User: "Ops", Roles: []string{configs.RoleOperator}}}}
	for _, c := range []struct {
		caller Caller
		want   int
	}{
		{Caller{User: "ops", Rank: 3}, 2},
		{Caller{User: "ops", Rank: 1}, 1},
		{Caller{User: "other", Rank: 3, Token: tokenDigest(here)}, 0},
		{Caller{User: status.HTTPUser, Rank: 3, Token: tokenDigest(here)}, 3},
		{Caller{User: status.HTTPUser, Rank: 3, Token: tokenDigest(configs.Admin{})}, 0},
	} {
		if got := c.caller.rankIn(here); got != c.want {
			t.Errorf("%s with rank %d: %d, want %d", c.caller.User, c.caller.Rank, got, c.want)
		}
	}
}
