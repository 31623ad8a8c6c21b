package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// fleetTopic is the topic of the calls between nodes that carry FLEET commands. It
// includes the version of their JSON format.
const fleetTopic = "console/1"

// request is a FLEET command as it is sent to all nodes.
type request struct {
	Verb  string        `json:"verb"`
	Args  []argument    `json:"args,omitempty"`
	Where status.Filter `json:"where,omitempty"`
	Limit int           `json:"limit,omitempty"`

	// The operator's identity, according to the node that checked the password.
	Caller
	From string `json:"from"`
}

type argument struct {
	Text   string `json:"text"`
	Quoted bool   `json:"quoted,omitempty"`
}

// reply is one node's result. The values are texts, since JSON does not keep number types.
type reply struct {
	Columns []column      `json:"columns,omitempty"`
	Rows    [][]*string   `json:"rows,omitempty"`
	LeftOut int           `json:"left_out,omitempty"`
	Cause   refusal.Cause `json:"cause,omitempty"` // set if the command failed
	Detail  string        `json:"detail,omitempty"`
}

type column struct {
	Name string         `json:"name"`
	Kind tds.ResultKind `json:"kind"`
}

// ServeFleet makes the node run the FLEET commands of all nodes, its own included.
func ServeFleet(n Node, s *status.Node, log *slog.Logger) {
	s.Fleet.Handle(fleetTopic, func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		var r request
		d := json.NewDecoder(bytes.NewReader(payload))
		d.DisallowUnknownFields() // ignoring an unknown field could drop a restriction on the command
		if err := d.Decode(&r); err != nil {
			return nil, fmt.Errorf("cannot parse the command: %w", err)
		}
		o := operator{
			waiting: ctx,
			Console: &Console{ctx: ctx, node: n, status: s, log: log.With("via", from)},
			user:    r.User, rank: r.rankIn(s.Config().Admin), from: r.From, remote: true,
		}
		if s.Life.Phase().Replaced() && from == s.Name() { // the serving process has checked the user against newer settings
			o.rank = r.Rank
		}
		return json.Marshal(newReply(o.serve(r)))
	})
}

func (o *operator) serve(r request) (status.Table, *refusal.Error) {
	st := parsedStatement{verb: r.Verb, limit: min(r.Limit, status.MaxRows)}
	for _, a := range r.Args {
		st.args = append(st.args, token{text: a.Text, quoted: a.Quoted})
	}
	for _, t := range r.Where {
		term, err := status.NewTerm(t.Key, t.Value)
		if err != nil {
			return status.Table{}, badCommand("%v", err)
		}
		st.where = append(st.where, term)
	}
	if !slices.Contains(fleetVerbs, st.verb) {
		return status.Table{}, badCommand("unknown command FLEET %s", st.verb)
	}
	if name, ok := st.where.Value("node"); ok && !strings.EqualFold(name, o.status.Name()) {
		return status.Table{}, nil
	}
	if o.rank == 0 && o.user == status.HTTPUser {
		o.log.Warn("console command denied", "command", st.verb, "user", o.user, "from", o.from)
		return status.Table{}, &refusal.Error{Cause: refusal.NotAllowed, Detail: "its admin.token differs from that of the node that received the command; give all nodes the same token"}
	}
	// A previous process cannot tell a FLEET command from one that its serving process has passed on.
	_, oneNode := st.where.Value("node")
	st.allNodes = !oneNode && !o.status.Life.Phase().Replaced()
	st.where = st.where.Without("node")
	return o.execute(st, new(session.ConsoleAnswer))
}

func newReply(t status.Table, err *refusal.Error) reply {
	if err != nil {
		return reply{Cause: err.Cause, Detail: err.Detail}
	}
	t.Truncate(status.MaxRows)
	r := reply{LeftOut: t.LeftOut}
	for _, c := range t.Columns {
		r.Columns = append(r.Columns, column{c.Name, c.Kind})
	}
	for _, row := range t.Rows {
		texts := make([]*string, len(row))
		for i, v := range row {
			if v != nil {
				texts[i] = new(status.Text(v))
			}
		}
		r.Rows = append(r.Rows, texts)
	}
	return r
}
