package statement

import "strings"

// TableObstacle is a reason, found in a client's requests, why its #tables cannot be saved. The zero value is none.
type TableObstacle uint8

// The obstacles. Most last until the table is dropped.
const (
	TempdbExposed TableObstacle = iota + 1
	TextPointer
	OtherTempObject
	TempdbIsCurrent
	TableUncommitted
	TableFeature // only in observe mode; see AssumeTableFeatures
)

var tableObstacleTexts = [...]string{
	TempdbExposed:    "the client may have fetched or stored an object ID, or used tempdb's catalog",
	TextPointer:      "the client uses text pointers",
	OtherTempObject:  "the client has a temporary procedure, or another temporary object that is not a table",
	TempdbIsCurrent:  "the client's database is tempdb, or is not known",
	TableUncommitted: "the open transaction has created or dropped a table",
	TableFeature:     "a table has a check, a named constraint, or a kind of column that cannot be saved",
}

// String explains the obstacle to an operator.
func (o TableObstacle) String() string { return tableObstacleTexts[o] }

// TempTables returns the names of the client's #tables, or else why they cannot be saved. A table whose creation
// may have failed is included. loginDatabase is the database in which the session began.
func (st *State) TempTables(loginDatabase string) (names []string, why TableObstacle) {
	if st.Settings.mayBeInTempdb() || strings.EqualFold(loginDatabase, "tempdb") {
		return nil, TempdbIsCurrent
	}
	for i := range st.pins {
		switch p := &st.pins[i]; {
		case p.Reason != TempTable:
		case p.tableObstacle != 0:
			return nil, p.tableObstacle
		case p.dropped, p.inTran, p.mayBeInTran:
			return nil, TableUncommitted
		case !strings.HasPrefix(p.Name, "#"):
			return nil, OtherTempObject
		default:
			names = append(names, p.Name)
		}
	}
	return names, 0
}

func (s *Settings) mayBeInTempdb() bool {
	return s.unknown.Has(Database) || strings.EqualFold(s.database, "tempdb")
}

// noteTableObstacles marks the pins of the #tables that exist after code with the effects e has run.
func (st *State) noteTableObstacles(e Effects) {
	var o TableObstacle
	switch {
	case e&exposesTempdb != 0:
		o = TempdbExposed
	case e&usesTextPointer != 0:
		o = TextPointer
	default:
		return
	}
	for i := range st.pins {
		if p := &st.pins[i]; p.Reason == TempTable {
			p.tableObstacle = o
		}
	}
}

// noteTempProcedure marks a pin that code with the effects e has made, if that code creates a #procedure.
func (p *Pin) noteTempProcedure(e Effects) {
	if e&makesTempProcedure != 0 {
		p.tableObstacle = OtherTempObject
	}
}

// tempdbEffects returns the request's effects. In tempdb, any name may be that of its catalog.
func (v *Verdict) tempdbEffects() Effects {
	if strings.EqualFold(v.initial.database, "tempdb") || strings.EqualFold(v.Settings.database, "tempdb") {
		return v.Effects | exposesTempdb
	}
	return v.Effects
}
