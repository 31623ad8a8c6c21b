package bucket

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestOverloadKeepsGoodputAndRecovers(t *testing.T) {
	const begin, end = 40 * sec, 200 * sec
	for _, pool := range []struct {
		name           string
		limit          int
		takes          time.Duration
		users, tenants int
	}{
		{"one connection", 1, sec / 2, 1, 0},
		{"slow calls", 2, sec, 1, 0},
		{"fast calls", 4, sec / 5, 1, 0},
		{"mixed keys", 8, sec / 2, 5, 0},
		{"few tenants", 4, sec / 2, 1, 3},
		{"some tenants", 4, sec / 2, 1, 200},
		{"many tenants", 4, sec / 2, 1, 300000},
	} {
		for _, timeouts := range [][]time.Duration{{5 * sec}, {15 * sec}, {30 * sec}, {0}, {5 * sec, 15 * sec, 30 * sec, 0}} {
			for _, load := range []float64{2, 5} {
				if testing.Short() && pool.limit > 2 && (len(timeouts) == 1 || load > 2) {
					continue
				}
				t.Run(fmt.Sprint(pool.name, timeouts, load), func(t *testing.T) {
					t.Parallel()
					o := newOverload(1, pool.limit, pool.takes)
					vary := func(j *job) {
						j.timeout, j.user = timeouts[o.rng.IntN(len(timeouts))], fmt.Sprint(o.rng.IntN(pool.users))
						if j.timeout > 0 { // the driver's clock starts before the request arrives
							j.timeout -= time.Duration(o.rng.Int64N(int64(20 * time.Millisecond)))
						}
						if pool.tenants > 0 {
							j.tenant = fmt.Sprint(o.rng.IntN(pool.tenants))
						}
					}
					o.add(0, begin, 0.5, job{}, vary)
					o.add(end, end+90*sec, 0.5, job{}, vary)
					calm := o.run(t, true)
					o.add(begin, end, load, job{}, vary)
					fates := o.run(t, false)
					for from := begin; from < end; from += 40 * sec {
						if got := o.goodput(fates, from, from+40*sec); got < 0.8 {
							t.Errorf("goodput is %.2f from %v into the overload", got, from-begin)
						}
					}
					// The backlog lasts for one timeout. At half the capacity, the calls behind it take as long again.
					from := end + 60*sec
					if slices.Min(timeouts) > 0 && slices.Max(timeouts) <= 15*sec {
						from = end + 30*sec
					}
					normal, after := medianLatency(calm, from, from+30*sec), medianLatency(fates, from, from+30*sec)
					if after > normal*3/2 {
						t.Errorf("the median latency is %v after the overload, and %v without it", after, normal)
					}
					t.Logf("goodput %.2f; median latency %v afterwards, normally %v", o.goodput(fates, begin, end), after, normal)
				})
			}
		}
	}
}

// The other tests would prove nothing if the rig did not show the fault.
func TestArrivalOrderCollapses(t *testing.T) {
	o := newOverload(1, 2, sec)
	o.add(0, 120*sec, 5, job{timeout: 30 * sec})
	if got := o.goodput(o.run(t, true), 60*sec, 120*sec); got > 0.2 {
		t.Errorf("goodput in arrival order is %.2f", got)
	}
}

// patientBacklog returns a random load in which patient calls wait for up to about the queue timeout:
// steady calls, and a pause or two bursts.
func patientBacklog(seed uint64, j job) *overload {
	o := newOverload(seed, 1+int(seed%4), sec/2)
	o.add(0, 120*sec, 0.3+0.6*o.rng.Float64(), j)
	if seed%3 == 0 {
		o.pause = [2]time.Duration{10 * sec, time.Duration(20+o.rng.IntN(20)) * sec}
		return o
	}
	for _, at := range []time.Duration{10 * sec, time.Duration(20+o.rng.IntN(60)) * sec} {
		o.add(at, at+sec, 5+20*o.rng.Float64(), j)
	}
	return o
}

func patientCallFailed(f fate) bool { return f.timeout == 0 && !f.completed }

// compareWithArrivalOrder checks each patient call of the random loads in which arrival order serves
// them all.
func compareWithArrivalOrder(t *testing.T, j job, disturb func(*overload), ok func(got, fifo fate) bool) {
	compared, seeds := uint64(0), uint64(100)
	if testing.Short() {
		seeds = 15
	}
	for seed := range seeds {
		o := patientBacklog(seed, j)
		disturb(o)
		fifo := o.run(t, true)
		if slices.ContainsFunc(fifo, patientCallFailed) {
			continue
		}
		compared++
		for i, f := range o.run(t, false) {
			if f.timeout == 0 && !ok(f, fifo[i]) {
				t.Fatalf("seed %d: got %+v; in arrival order %+v", seed, f, fifo[i])
			}
		}
	}
	if compared < seeds/4 {
		t.Errorf("only %d loads were compared", compared)
	}
}

func TestIsolatedLossesKeepArrivalOrder(t *testing.T) {
	for name, disturb := range map[string]func(*overload){
		"no loss": func(*overload) {},
		"one impatient client": func(o *overload) {
			timeout := time.Duration(1+o.rng.IntN(25)) * sec
			for at := time.Duration(0); at < 120*sec; at += timeout + time.Millisecond {
				o.jobs = append(o.jobs, job{at: at, takes: o.takes, timeout: timeout})
			}
		},
		"a process disconnects": func(o *overload) {
			crash := time.Duration(15+o.rng.IntN(30)) * sec
			o.add(0, crash, 0.3, job{}, func(j *job) { j.timeout = crash - j.at + time.Duration(o.rng.Int64N(int64(sec/10))) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			compareWithArrivalOrder(t, job{}, disturb, func(got, fifo fate) bool { return got.completed && got.granted == fifo.granted })
		})
	}
}

func TestOneTenantsTimeoutsDoNotExpireOthers(t *testing.T) {
	for name, of := range map[string][2]job{
		"fair queuing":  {{tenant: "patient"}, {tenant: "hasty"}},
		"by database":   {{}, {change: func(r *Request) { r.LoginDatabase = "hasty" }}},
		"two pool keys": {{}, {user: "hasty"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			compareWithArrivalOrder(t, of[0], func(o *overload) {
				hasty := of[1]
				hasty.timeout = []time.Duration{5 * sec, 15 * sec, 29 * sec}[o.rng.IntN(3)]
				o.add(0, 120*sec, 0.2+3*o.rng.Float64(), hasty)
				if hasty.tenant != "" { // the patient tenant has only half of the pool
					o.jobs = slices.DeleteFunc(o.jobs, func(j job) bool { return j.timeout == 0 && o.rng.IntN(2) == 0 })
				}
			}, func(got, fifo fate) bool {
				// Another call may be running when this one's turn comes.
				return got.completed || fifo.granted-fifo.at > defaultQueueTimeout-sec
			})
		})
	}
}

// Patient and impatient clients of one source look alike until the impatient ones give up. That
// delays a patient call by a bounded time.
func TestPatientCallsOutlastImpatientOnes(t *testing.T) {
	const timeout = 5 * sec
	compareWithArrivalOrder(t, job{}, func(o *overload) {
		o.pause = [2]time.Duration{} // a pause would add to the delay of a call that it catches
		o.add(0, 120*sec, 0.2+3*o.rng.Float64(), job{timeout: timeout})
	}, func(got, fifo fate) bool {
		bound := fifo.granted + timeout
		return got.completed && got.granted <= bound || bound >= got.at+defaultQueueTimeout
	})
}

// Calls without a command timeout expire in the burst. The queue order must not keep them expiring
// afterwards.
func TestExpiriesDoNotSustainThemselves(t *testing.T) {
	for seed := range uint64(4) {
		o := newOverload(seed, 4, sec/2)
		o.add(0, 240*sec, 0.6, job{})
		o.add(0, 240*sec, 2, job{timeout: 5 * sec})
		o.add(10*sec, 20*sec, 5, job{})
		for _, f := range o.run(t, false) {
			if f.at > 90*sec && patientCallFailed(f) {
				t.Fatalf("seed %d: %+v", seed, f)
			}
		}
	}
}

func TestOverloadStarvesNoKindOfRequest(t *testing.T) {
	for name, rare := range map[string]struct {
		change func(*Request)
		want   float64
	}{
		"login":      {func(r *Request) { r.Trusted = false }, 1},
		"pinning":    {func(r *Request) { r.Pins = true }, 1},
		"background": {func(r *Request) { r.Background = true }, 1},
		"rare key":   {nil, 0.25}, // a third of all calls can complete
	} {
		for _, early := range []bool{false, true} {
			o := newOverload(1, 4, sec/2)
			o.refuseEarly = early
			o.add(0, 400*sec, 1.5, job{user: "a", timeout: 30 * sec})
			o.add(0, 400*sec, 1.5, job{user: "b", timeout: 30 * sec})
			o.add(60*sec, 400*sec, 0.05, job{user: "rare", timeout: 30 * sec, change: rare.change})
			if got := completedShare(o.run(t, false), "rare"); got < rare.want {
				t.Errorf("%s, refuse_early %t: %.2f of the calls completed", name, early, got)
			}
		}
	}
}

func TestOverloadKeepsFairShares(t *testing.T) {
	o := newOverload(1, 4, sec/2)
	o.add(0, 200*sec, 4, job{tenant: "a", timeout: 5 * sec})
	o.add(0, 200*sec, 1, job{tenant: "b", timeout: 30 * sec})
	fates := o.run(t, false)
	for _, tenant := range []string{"a", "b"} {
		own := slices.DeleteFunc(slices.Clone(fates), func(f fate) bool { return f.tenant != tenant })
		if got := o.goodput(own, 80*sec, 200*sec); got < 0.45 {
			t.Errorf("tenant %s got %.2f of the pool", tenant, got)
		}
	}
}

func TestRefuseEarlyUnderOverload(t *testing.T) {
	o := newOverload(1, 4, sec/2)
	o.refuseEarly = true
	o.add(0, 160*sec, 5, job{timeout: 30 * sec})
	fates := o.run(t, false)
	refused := slices.ContainsFunc(fates, func(f fate) bool { return f.at > 80*sec && errors.Is(f.err, errWouldTimeOut) })
	if got := o.goodput(fates, 0, 160*sec); got < 0.8 || !refused {
		t.Errorf("goodput is %.2f; calls were refused early: %t", got, refused)
	}
}

func TestOrderLogDoesNotFlap(t *testing.T) {
	var out bytes.Buffer
	l := eventLog{log: slog.New(slog.NewTextHandler(&out, nil))}
	for i := range 1000 {
		l.logOrderChange(i < 600 && i%50 == 1, 1, epoch.Add(time.Duration(i)*sec))
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "can still finish") || !strings.Contains(lines[1], "FIFO") {
		t.Errorf("the log has %q", lines)
	}
}

// The first response of a transaction does not show how long the rest takes.
func TestTransactionsCompleteSoonAfterAnOverloadBegins(t *testing.T) {
	for _, load := range []float64{2, 5} {
		for _, takes := range []time.Duration{sec, 2 * sec} {
			o := newOverload(1, 8, takes)
			o.add(0, 40*sec, load, job{timeout: 10 * sec, statements: 16})
			if got := o.goodput(o.run(t, false), 12*sec, 32*sec); got < 0.75 {
				t.Errorf("goodput is %.2f with transactions of %v at %v times the capacity", got, takes, load)
			}
		}
	}
}
