package console

import (
	"fmt"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/internal/refusal"
)

// A batch returns one error. This file adds what the operator must know about the rest of the batch.

// withNote returns a copy of err that ends with another sentence.
func withNote(err *refusal.Error, note string) *refusal.Error {
	longer := *err
	longer.Detail = strings.TrimSuffix(err.Detail, ".") + ". " + note
	return &longer
}

// formatCommands lists the statements that are console commands. It returns "" if there are none.
func formatCommands(statements []parsedStatement) string {
	var commands []string
	for _, st := range statements {
		if st.isCommand() {
			commands = append(commands, fmt.Sprintf("%.60q", st.String()))
		}
	}
	return joinNames(commands)
}

// withSkippedCommands adds the skipped commands and the remaining pauses to the error that ends a batch.
func (o *operator) withSkippedCommands(err *refusal.Error, rest []parsedStatement) *refusal.Error {
	if err == nil {
		return nil
	}
	skipped := formatCommands(rest)
	if skipped == "" {
		return err
	}
	return withNote(err, "Not run: "+skipped+". "+pausesNote(o.formatPauses()))
}

// withReconnectError returns the error of a batch that continued after a RECONNECT that some node did not confirm. err
// is the error of a later command, or nil. rest has the statements after the RECONNECT.
func withReconnectError(err, unconfirmed *refusal.Error, rest []parsedStatement) *refusal.Error {
	switch {
	case err != nil:
		return withNote(err, "Earlier in the batch, "+unconfirmed.Detail)
	case formatCommands(rest) != "":
		return withNote(unconfirmed, "The rest of the batch was run")
	}
	return unconfirmed
}

// formatPauses lists the buckets and clients that are paused on this node.
func (o *operator) formatPauses() string {
	var paused []string
	for _, b := range o.status.Buckets() {
		if b.Gauges.Paused.Load() == 1 {
			paused = append(paused, "bucket "+strconv.Quote(b.ID))
		}
	}
	for _, p := range o.status.Pauses.List() {
		paused = append(paused, string(p.Kind)+" "+strconv.Quote(p.Name))
	}
	return joinNames(paused)
}

func pausesNote(list string) string {
	if list == "" {
		return "Nothing is paused on this node"
	}
	return "Still paused on this node: " + list + ". To undo that, use RESUME; SHOW PAUSES and FLEET SHOW BUCKETS list what is paused"
}
