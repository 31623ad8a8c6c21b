// Package reportcall gathers the nodes' parts of the readiness report. The types of the caller, the query and a part
// belong to the administration layer, so they are parameters here.
package reportcall

import (
	"context"
	"encoding/json"
	"fmt"

	"sluice.internal/sluice.git/cluster/fleet"
)

// Topic is the topic of the calls. A part has its own version.
const Topic = "report/1"

type request[Caller, Query any] struct {
	Caller Caller `json:"caller"`
	Query  Query  `json:"query"`
}

// Gather asks all nodes, and passes each node's part or error to add.
func Gather[Part any](ctx context.Context, callAll fleet.CallFunc, caller, query any, add func(node string, p Part, err error)) {
	payload, _ := json.Marshal(request[any, any]{caller, query}) // encoding plain values cannot fail
	for _, r := range callAll(ctx, Topic, payload) {
		var part Part
		err := r.Decode(&part)
		add(r.Node, part, err)
	}
}

// Handler returns the handler of Topic. answer must check the caller's role.
func Handler[Caller, Query, Part any](answer func(Caller, Query) (Part, error)) fleet.Handler {
	return func(_ context.Context, _ string, payload []byte) ([]byte, error) {
		var r request[Caller, Query]
		if err := json.Unmarshal(payload, &r); err != nil {
			return nil, fmt.Errorf("invalid report request: %w", err)
		}
		part, err := answer(r.Caller, r.Query)
		if err != nil {
			return nil, err
		}
		return json.Marshal(part)
	}
}
