package rig

import (
	"slices"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// Recording is a tsql.Sink that stores its events for replay to other sinks.
type Recording []func(tsql.Sink) error

func (r *Recording) add(event func(tsql.Sink)) {
	*r = append(*r, func(k tsql.Sink) error { event(k); return nil })
}

func (r *Recording) Columns(columns []tsql.Column) error {
	*r = append(*r, func(k tsql.Sink) error { return k.Columns(columns) })
	return nil
}

func (r *Recording) Row(row []tsql.Value) error {
	row = slices.Clone(row)
	*r = append(*r, func(k tsql.Sink) error { return k.Row(slices.Clone(row)) }) // a sink may convert values in place
	return nil
}

func (r *Recording) Done(d tsql.Done)           { r.add(func(k tsql.Sink) { k.Done(d) }) }
func (r *Recording) Message(m tsql.Message)     { r.add(func(k tsql.Sink) { k.Message(m) }) }
func (r *Recording) EnvChange(e tsql.EnvChange) { r.add(func(k tsql.Sink) { k.EnvChange(e) }) }
func (r *Recording) ReturnStatus(status int32)  { r.add(func(k tsql.Sink) { k.ReturnStatus(status) }) }

func (r *Recording) ReturnValue(ordinal int, p tsql.Param) {
	r.add(func(k tsql.Sink) { k.ReturnValue(ordinal, p) })
}

// Replay sends the events to a sink, until that fails.
func (r *Recording) Replay(sink tsql.Sink) error {
	for _, event := range *r {
		if err := event(sink); err != nil {
			return err
		}
	}
	return nil
}
