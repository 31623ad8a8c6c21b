package console

import (
	"slices"
	"strconv"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/internal/refusal"
)

// PAUSE and RESUME of one name return a row for each node. With a list, they return a row for each name.

func pausedNodes(o pause.Outcome) status.Table {
	t := status.NewTable("node", "bucket", "waiting:i", "holding:i", "result")
	for _, n := range o.Nodes {
		t.Add(n.Name, n.Bucket, n.Waiting, n.Holding, describePaused(n.Holding, &o))
	}
	return t
}

func pausedNames(all []pause.Outcome) status.Table {
	t := status.NewTable("name", "ok:b", "paused:b", "source", "since", "active:i", "waiting:i", "holding:i", "result")
	for _, o := range all {
		var active, waiting, holding int
		for _, n := range o.Nodes {
			active += n.Active
			waiting += n.Waiting
			holding += n.Holding
		}
		result, source, since := describePaused(holding, &o), "", ""
		if o.Err != nil {
			result = o.Err.Error()
		}
		if !o.Since.IsZero() {
			source, since = o.Source, o.Since.Format(time.RFC3339Nano)
		}
		if len(o.Nodes) == 0 || slices.ContainsFunc(o.Nodes, func(n pause.NodeResult) bool { return n.Err != nil }) {
			t.Add(o.Name, o.Err == nil, o.Paused, source, since, nil, nil, nil, result)
		} else {
			t.Add(o.Name, o.Err == nil, o.Paused, source, since, active, waiting, holding, result)
		}
	}
	return t
}

func describePaused(holding int, o *pause.Outcome) string {
	result := "paused: no request is running and no transaction is open"
	if holding > 0 {
		result += "; " + strconv.Itoa(holding) + " idle clients still hold a server connection"
	}
	if o.Note != "" {
		result += "; " + o.Note
	}
	return withWarning(result, o.Warning)
}

func withWarning(result, warning string) string {
	if warning != "" {
		result += "; warning: " + warning
	}
	return result
}

func (o *operator) resumedNodes(out pause.Outcome) status.Table {
	t := status.NewTable("node", "bucket", "result", "recorded:b")
	if len(out.Nodes) == 0 {
		t.Add(o.status.Name(), "", out.String()+" is not paused", false)
	}
	for _, n := range out.Nodes {
		t.Add(n.Name, n.Bucket, withWarning(describeResumed(n), out.Warning), n.Recorded)
	}
	return t
}

func resumedNames(all []pause.Outcome) status.Table {
	t := status.NewTable("name", "ok:b", "paused:b", "bucket", "recorded:b", "result")
	for _, o := range all {
		switch {
		case o.Err != nil:
			t.Add(o.Name, false, o.Paused, "", false, o.Err.Error())
		case len(o.Nodes) == 0:
			t.Add(o.Name, true, o.Paused, "", false, "not paused")
		default:
			var notes []string
			for _, n := range o.Nodes {
				if n.Err != nil || n.Held != "" {
					notes = append(notes, n.Name+": "+describeResumed(n))
				}
			}
			result := "resumed"
			if len(notes) > 0 {
				result += ", except on " + joinNodeMessages(notes)
			}
			t.Add(o.Name, true, o.Paused, o.Nodes[0].Bucket, o.Nodes[0].Recorded, withWarning(result, o.Warning))
		}
	}
	return t
}

func describeResumed(n pause.NodeResult) string {
	switch {
	case n.Err != nil:
		return "not confirmed (" + n.Err.Error() + "): the node resumes when it next reads the pauses"
	case n.Held != "":
		return "held until its mapping is corrected: " + n.Held
	}
	return "resumed"
}

// listError returns the error of a command with a list, or nil if it has succeeded for every name.
func listError(verb string, all []pause.Outcome) *refusal.Error {
	failed := slices.DeleteFunc(slices.Clone(all), func(o pause.Outcome) bool { return o.Err == nil })
	if len(failed) == 0 {
		return nil
	}
	var names []string
	for _, o := range failed {
		names = append(names, strconv.Quote(o.Name))
	}
	paused := len(slices.DeleteFunc(slices.Clone(all), func(o pause.Outcome) bool { return !o.Paused }))
	return badCommand("%s failed for %d of %d names, and %d are paused now. Failed: %s. First error, for %v: %.*s",
		verb, len(failed), len(all), paused, joinNames(names), failed[0].Pause, maxNodeListLength/2, failed[0].Err.Error())
}

// joinNames joins as many names as fit in a part of an error message, and counts the others.
func joinNames(names []string) (text string) {
	for i, name := range names {
		if i > 0 && len(text)+len(name) > maxNodeListLength/3 {
			return text + " and " + strconv.Itoa(len(names)-i) + " more"
		}
		if i > 0 {
			text += ", "
		}
		text += name
	}
	return text
}

// showOutcomes runs SHOW OUTCOMES. It is for drivers that discard the rows of a failed command.
func (o *operator) showOutcomes(st parsedStatement) (status.Table, *refusal.Error) {
	if o.outcomes == nil || st.fleet || len(st.args) > 1 || len(st.where) > 0 || st.limit > 0 {
		return status.Table{}, badCommand("SHOW OUTCOMES takes no options, and must follow a PAUSE or RESUME of a list on the same connection")
	}
	return o.outcomes(), nil
}
