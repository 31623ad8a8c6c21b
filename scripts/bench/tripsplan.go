package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Operations of the drivers' clients. Each needs one checkout from an ideal pool.
const (
	opRead   = "read"   // one row by its key
	opList   = "list"   // five rows
	opInsert = "insert" // one row, returning its identity value
	opUpdate = "update" // a transaction that reads a row and updates it
)

// operationMix has the frequency of each operation. Writes are limited because the embedded
// server runs one writing transaction at a time.
var operationMix = []struct {
	name   string
	weight int
}{{opRead, 13}, {opList, 4}, {opInsert, 1}, {opUpdate, 2}}

// tripsKeys is the highest row key that an operation asks for. opList reads five rows starting at
// its key, so the table has tripsKeys+4 rows.
const tripsKeys = 100

// step is one operation of one client.
type step struct {
	client    int
	due       time.Duration // offset from the start of the plan; a client that is late starts immediately
	operation string
	key       int
}

// plan is the work of one block. Every target gets the same plan, and so the same requests.
type plan []step

func (p plan) String() string {
	fields := make([]string, len(p))
	for i, s := range p {
		fields[i] = fmt.Sprintf("%d,%d,%s,%d", s.client, s.due.Microseconds(), s.operation, s.key)
	}
	return strings.Join(fields, " ")
}

// unpacedPlan has at least count operations, in exactly the proportions of operationMix. The
// clients get equal shares and do not pause.
func unpacedPlan(random *rand.Rand, clients, count int) plan {
	var p plan
	for len(p) < max(count, 1) {
		for _, op := range operationMix {
			for range op.weight {
				p = append(p, step{operation: op.name, key: 1 + random.IntN(tripsKeys)})
			}
		}
	}
	random.Shuffle(len(p), func(i, j int) { p[i], p[j] = p[j], p[i] })
	for i := range p {
		p[i].client = i % clients
	}
	return p
}

// pacedPlan has Poisson arrivals at rate per second, so each client has exponential think times.
func pacedPlan(random *rand.Rand, clients int, rate float64, length time.Duration) plan {
	p := unpacedPlan(random, clients, int(rate*length.Seconds()))
	var due time.Duration
	for i := range p {
		due += time.Duration(random.ExpFloat64() / rate * float64(time.Second))
		p[i].client, p[i].due = random.IntN(clients), due
	}
	return p
}

// preparingPlan returns a warm-up plan in which every client runs every operation twice. The JDBC
// driver needs two executions to prepare a statement.
func preparingPlan(clients int) plan {
	var p plan
	for client := range clients {
		for i := range 2 * len(operationMix) {
			p = append(p, step{client: client, operation: operationMix[(client+i)%len(operationMix)].name, key: 1 + client%tripsKeys})
		}
	}
	return p
}

// outcome is a driver's result for a plan.
type outcome struct {
	latencies []time.Duration // one per successful operation
	failed    int
	lastStart time.Duration
	length    time.Duration // time until the last operation ended
}

// parseOutcome reads a driver's response to a plan of count steps.
func parseOutcome(line string, count int) (outcome, error) {
	var o outcome
	fields := strings.Fields(line)
	if len(fields) != count {
		return o, fmt.Errorf("%d results for %d operations", len(fields), count)
	}
	for _, field := range fields {
		if field == "failed" {
			o.failed++
			continue
		}
		var start, end time.Duration
		if _, err := fmt.Sscanf(field, "%d,%d", &start, &end); err != nil {
			return o, fmt.Errorf("result %q: %w", field, err)
		}
		start, end = start*time.Microsecond, end*time.Microsecond
		o.latencies = append(o.latencies, end-start)
		o.lastStart, o.length = max(o.lastStart, start), max(o.length, end)
	}
	return o, nil
}

// rate is operations per second.
func (o outcome) rate() float64 { return ratio(float64(len(o.latencies)), o.length.Seconds()) }

// inProgress is the mean number of operations in progress.
func (o outcome) inProgress() float64 {
	var sum time.Duration
	for _, d := range o.latencies {
		sum += d
	}
	return ratio(sum.Seconds(), o.length.Seconds())
}
