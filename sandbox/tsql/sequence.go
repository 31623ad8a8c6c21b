package tsql

import (
	"math"
	"strings"
	"time"
)

// sequence is a number generator, created by CREATE SEQUENCE.
type sequence struct {
	id       int64
	db       *database
	schema   string
	name     string
	t        typ
	min, max int64
	cycle    bool
	numbers  *identity
	created  time.Time
}

type (
	createSequenceStmt struct {
		stmtPos
		name       tableName
		t          typ
		start, inc *int64
		min, max   *int64
		cycle      bool
		alter      bool
		restart    bool
	}
	nextValueExpr struct{ name tableName }
)

// createSequence parses the rest of CREATE or ALTER SEQUENCE.
func (p *parser) createSequence(at stmtPos, alter bool) (stmt, error) {
	s := &createSequenceStmt{stmtPos: at, alter: alter, t: tBigInt}
	var err error
	if s.name, err = p.tableName(); err != nil {
		return nil, err
	}
	for {
		switch {
		case p.acceptWords("AS"):
			s.t, err = p.dataType(1)
		case p.acceptWords("START", "WITH"):
			s.start, err = p.wholeNumber()
		case p.acceptWords("RESTART"):
			s.restart = true
			if p.acceptWords("WITH") {
				s.start, err = p.wholeNumber()
			}
		case p.acceptWords("INCREMENT", "BY"):
			s.inc, err = p.wholeNumber()
		case p.acceptWords("MINVALUE"):
			s.min, err = p.wholeNumber()
		case p.acceptWords("MAXVALUE"):
			s.max, err = p.wholeNumber()
		case p.acceptWords("NO", "MINVALUE"), p.acceptWords("NO", "MAXVALUE"), p.acceptWords("NO", "CYCLE"), p.acceptWords("NO", "CACHE"):
		case p.acceptWords("CYCLE"):
			s.cycle = true
		case p.acceptWords("CACHE"):
			if p.cur().kind == tokInt {
				p.advance()
			}
		default:
			return s, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func (p *parser) wholeNumber() (*int64, error) {
	e, err := p.unary()
	if err != nil {
		return nil, err
	}
	b, err := (&compiler{}).bind(e, nil)
	if err != nil {
		return nil, err
	}
	if !b.literal {
		return nil, p.unexpected()
	}
	v, err := b.eval(&ectx{})
	if err != nil {
		return nil, err
	}
	n, ok := toInt(v)
	if !ok {
		return nil, p.unexpected()
	}
	return &n, nil
}

func errNoSequence(name string) error {
	return errf(208, "Invalid object name '%s'.", name)
}

func (r *runner) createSequence(x *createSequenceStmt) error {
	c := r.s.eng.cat
	d := r.s.database(x.name.db)
	if d == nil {
		return errNoDatabase(x.name.db)
	}
	old, _ := c.get(d, x.name.schema, x.name.name).(*sequence)
	if x.alter {
		if old == nil {
			return errNoSequence(x.name.full())
		}
		if x.restart {
			old.numbers.restart(x.start)
		}
		return nil
	}
	if err := r.checkNewName(x.name); err != nil {
		return err
	}
	if old != nil {
		return errf(2714, "There is already an object named '%s' in the database.", x.name.name).state(6)
	}
	bits := map[kind]uint{kTinyInt: 8, kSmallInt: 15, kInt: 31}[x.t.kind]
	s := &sequence{id: c.newID(), db: d, schema: x.name.schema, name: x.name.name, t: x.t, min: math.MinInt64, max: math.MaxInt64, cycle: x.cycle, created: time.Now().UTC()}
	if bits > 0 {
		s.min, s.max = -1<<bits, 1<<bits-1
	}
	if x.t.kind == kTinyInt {
		s.min = 0
	}
	if s.schema == "" {
		s.schema = "dbo"
	}
	if x.min != nil {
		s.min = *x.min
	}
	if x.max != nil {
		s.max = *x.max
	}
	s.numbers = &identity{seed: s.min, inc: 1}
	if x.inc != nil {
		s.numbers.inc = *x.inc
	}
	if s.numbers.inc < 0 {
		s.numbers.seed = s.max
	}
	if x.start != nil {
		s.numbers.seed = *x.start
	}
	return r.s.write(r.ctx, true, func(*store) error {
		r.s.onRollback(c.put(d, s.schema, s.name, s))
		return nil
	})
}

// restart restarts the sequence, at the given value if there is one.
func (i *identity) restart(at *int64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.used = false
	if at != nil {
		i.seed = *at
	}
}

// bindNextValue binds NEXT VALUE FOR; each row gets a new value.
func (c *compiler) bindNextValue(x *nextValueExpr) (*boundExpr, error) {
	d := c.s.database(x.name.db)
	if d == nil {
		return nil, errNoDatabase(x.name.db)
	}
	s, _ := c.s.eng.cat.get(d, x.name.schema, x.name.name).(*sequence)
	if s == nil {
		return nil, errNoSequence(x.name.full())
	}
	return &boundExpr{t: s.t, volatile: true, eval: func(*ectx) (Value, error) {
		n := s.numbers.next()
		if n < s.min || n > s.max {
			if !s.cycle {
				return nil, errf(11728, "The sequence object '%s' has reached its minimum or maximum value. Restart the sequence object to allow new values to be generated.", s.name)
			}
			first := s.min
			if s.numbers.inc < 0 {
				first = s.max
			}
			s.numbers.restart(&first)
			n = s.numbers.next()
		}
		return n, nil
	}}, nil
}

func sequenceRows(s *Session) (rows [][]Value) {
	s.eng.cat.each(s.db, func(o any) {
		if q, ok := o.(*sequence); ok {
			current, used := q.numbers.current()
			if !used {
				current = q.numbers.seed
			}
			rows = append(rows, []Value{
				q.name, q.id, s.schemaID(q.db, q.schema), "SO", "SEQUENCE_OBJECT", q.created, q.created, false,
				q.numbers.seed, q.numbers.inc, q.min, q.max, q.cycle, true, nil, int64(sysTypeOf(q.t).id), int64(sysTypeOf(q.t).id), int64(sysTypeOf(q.t).precision), int64(0), current,
			})
		}
	})
	return rows
}

func schemaSequences(s *Session) (rows [][]Value) {
	s.eng.cat.each(s.db, func(o any) {
		if q, ok := o.(*sequence); ok {
			rows = append(rows, []Value{
				s.db.name, q.schema, q.name, strings.ToLower(q.t.String()), int64(sysTypeOf(q.t).precision), int64(10), int64(0),
				q.numbers.seed, q.min, q.max, q.numbers.inc, boolInt(q.cycle),
			})
		}
	})
	return rows
}
