package main

import (
	"bytes"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

func TestLinkCountsMessagesAndForwardsThemUnchanged(t *testing.T) {
	server, err := net.Listen("tcp", loopbackAddress(0))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	k, err := startLink(server.Addr().String(), time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	defer k.close()
	var trace bytes.Buffer
	k.trace.Store(&tracer{out: &trace, label: "test"})

	begin := tds.TransMgr{Type: tds.TMBegin, Isolation: 2}.Append(nil, protocol)
	sent := slices.Concat(
		tds.AppendMessage(nil, tds.PacketLogin7, 0, 0, packetSize, make([]byte, 2*packetSize)),
		tds.AppendMessage(nil, tds.PacketTransMgr, tds.StatusReset, 0, packetSize, begin),
		batch(strings.Repeat(" ", 3*packetSize)),
		tds.AppendAttention(nil),
		selectOne,
	)
	client, err := net.Dial("tcp", k.address())
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.Write(sent)
	client.Close()
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if got, err := io.ReadAll(accepted); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("the server got %d bytes and error %v, want the %d that were sent", len(got), err, len(sent))
	}
	if requests, logins := k.requests.Load(), k.logins.Load(); requests != 3 || logins != 1 {
		t.Errorf("counted %d requests and %d logins, want 3 and 1", requests, logins)
	}
	for _, want := range []string{"\treset + transaction_manager begin, isolation 2", "\tsql_batch \"SELECT 1\"\n"} {
		if !strings.Contains(trace.String(), want) {
			t.Errorf("the trace lacks %q", want)
		}
	}
}

func TestPlansHaveTheExactMix(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	paced := pacedPlan(random, 7, 1000, 2*time.Second)
	for _, p := range []plan{unpacedPlan(random, 7, 1990), paced} {
		counts := map[string]int{}
		for _, s := range p {
			counts[s.operation]++
			if s.client < 0 || s.client >= 7 || s.key < 1 || s.key > tripsKeys {
				t.Fatalf("step %+v is out of range", s)
			}
		}
		if want := map[string]int{opRead: 1300, opList: 400, opInsert: 100, opUpdate: 200}; !maps.Equal(counts, want) {
			t.Errorf("operations: %v, want %v", counts, want)
		}
	}
	if last := paced[len(paced)-1].due.Seconds(); last < 1.8 || last > 2.2 {
		t.Errorf("the last step of a plan for 2 s is due after %.2f s", last)
	}
	if got, want := (plan{{3, 1500 * time.Microsecond, opList, 9}, {0, 0, opRead, 1}}).String(), "3,1500,list,9 0,0,read,1"; got != want {
		t.Errorf("sent as %q, want %q", got, want)
	}
}

func TestParseOutcome(t *testing.T) {
	o, err := parseOutcome(" 0,3000 failed 1000,4000 ", 3)
	if err != nil || o.failed != 1 || o.lastStart != time.Millisecond || o.rate() != 500 || o.inProgress() != 1.5 {
		t.Errorf("got %+v, %v: %v per second, %v in progress", o, err, o.rate(), o.inProgress())
	}
	for _, line := range []string{"0,1", "0,1 0,1 0,1", "0,1 x"} {
		if _, err := parseOutcome(line, 2); err == nil {
			t.Errorf("%q was accepted as two results", line)
		}
	}
}

func TestPaceIsLimitedByCPUTime(t *testing.T) {
	block := func(length, cpu time.Duration) tripsBlock {
		return tripsBlock{outcome: outcome{latencies: make([]time.Duration, 1000), length: length}, cpu: cpuUse{driver: cpu / 2, server: cpu / 2}}
	}
	blocks := []tripsBlock{block(time.Second, 2*time.Second), block(500*time.Millisecond, 700*time.Millisecond)}
	for _, c := range []struct {
		cores      int
		rate, load float64
	}{{2, 1000, 0.25}, {16, 2000, 0.5}} {
		if p := paceOf(blocks, c.cores, defaultCPUBudget); math.Abs(p.rate()-c.rate) > 1e-6 || math.Abs(p.load()-c.load) > 1e-6 {
			t.Errorf("%d cores: rate %v and load %v, want %v and %v", c.cores, p.rate(), p.load(), c.rate, c.load)
		}
	}
}

func TestTripsReport(t *testing.T) {
	counts := func(link float64, page string) tripCounts {
		c, err := parseTripCounts(page)
		if err != nil {
			t.Fatal(err)
		}
		c.link = link
		return c
	}
	before := counts(15, `proxy_query_duration_seconds_count{bucket_id="b"} 10
proxy_node_round_trips_total{bucket_id="b",purpose="setup",waited="true"} 5
`)
	after := counts(347, `proxy_query_duration_seconds_count{bucket_id="b"} 190
proxy_connections_total{bucket_id="b",status="acquired"} 75
proxy_connections_total{bucket_id="b",status="acquired_after_wait"} 25
proxy_connections_total{bucket_id="b",status="released"} 100
proxy_node_round_trips_total{bucket_id="b",purpose="setup",waited="true"} 123
proxy_node_round_trips_total{bucket_id="b",purpose="setup",waited="false"} 32
`)
	target := func(name string, c tripCounts, latency time.Duration) targetResult {
		o := outcome{latencies: slices.Repeat([]time.Duration{latency}, 100), lastStart: time.Second, length: time.Second}
		return targetResult{name, c.own != nil, []tripsBlock{{outcome: o, counts: c, lastDue: time.Second}}}
	}
	targets := []targetResult{
		target(targetDirect, tripCounts{link: 200}, time.Millisecond),
		target(targetHAProxy, tripCounts{link: 200}, 2*time.Millisecond),
		target(targetSluice, after.plus(-1, before), 3*time.Millisecond),
		target(targetBaseline, counts(400, ""), 4*time.Millisecond),
	}
	targets[3].blocks[0].lastStart = 2 * time.Second
	r := &report{}
	reportTrips(r, []tripsResult{{"jdbc", tripsScenarios[0], 0.5, targets}, {"jdbc", tripsScenarios[1], 0.5, targets}})

	const row = "jdbc, half load"
	for _, c := range []struct {
		measure, row, column string
		want                 float64
	}{
		{measureTrips, row, "total", 1.66},
		{measureTrips, row, columnWaited, 1.5},
		{measureTrips, row, columnExtra, 1},
		{measureTrips, row, columnLatency, 1.5},
		{measureTrips, row, "queued", 25},
		{measureTrips, row + " (baseline)", columnWaited, 2},
		{measureOwnTrips, row, "setup", 59},
		{measureOwnTrips, row, "setup, background", 16},
		{measureOwnTrips, row, "saved: answered locally", 10},
		{measureOwnTrips, row, "not in its metrics", 1},
	} {
		if got, ok := r.median(c.measure, c.row, c.column); !ok || math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s, %s: %v, want %v", c.row, c.column, got, c.want)
		}
	}
	var met []bool
	for _, g := range r.Goals {
		met = append(met, g.Met)
	}
	// The goals are: round trips and latency at half load, exactly one extra trip when
	// saturated, and no errors.
	if want := []bool{false, false, true, true}; !slices.Equal(met, want) {
		t.Errorf("goals: %+v, want them met as %v", r.Goals, want)
	}
	if want := []string{row + " (baseline): only 50% of the offered load was reached"}; !slices.Equal(r.Warnings, want) {
		t.Errorf("warnings: %q, want %q", r.Warnings, want)
	}
}

func TestTripsRejectsBadFlags(t *testing.T) {
	for flag, value := range map[string]string{"--drivers": "jdbc,ado", "--scenarios": "full", "--rtt": "0s", "--backend": backendEcho} {
		if err := runTrips(t.Context(), []string{flag, value}); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s %s: error %v, want one that names the flag", flag, value, err)
		}
	}
}
