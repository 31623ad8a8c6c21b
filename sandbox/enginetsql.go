package sandbox

import (
	"errors"
	"maps"
	"slices"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// tsqlEngine adapts tsql.Engine to the Engine interface.
type tsqlEngine struct{ *tsql.Engine }

func newEngine(o Options, kill func(spid int)) (Engine, error) {
	e, err := tsql.New(tsql.Options{
		Databases: o.Databases, ServerName: o.ServerName, Kill: kill, SchemaLocks: o.SchemaLocks, RowLocks: o.RowLocks,
		Product: o.Product, Logins: slices.Collect(maps.Keys(o.Logins)), OnRollback: o.OnRollback,
	})
	if err != nil {
		return nil, err
	}
	return tsqlEngine{e}, nil
}

// NewSession begins a session in its initial database.
func (e tsqlEngine) NewSession(spid int, o tsql.LoginOptions) (EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// messageOf converts an engine error to a message for the client.
func messageOf(err error) tsql.Message {
	var e *tsql.Error
	if errors.As(err, &e) {
		return e.Message
	}
	return internalError(err)
}
