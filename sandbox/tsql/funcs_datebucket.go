package tsql

import (
	"strings"
	"time"
)

// bindDateBucket binds DATE_BUCKET(part, number, date [, origin]).
func (c *compiler) bindDateBucket(x *funcExpr, sc *scope) (*boundExpr, error) {
	if err := argCount(x, 3, 4); err != nil {
		return nil, err
	}
	part := ""
	if col, ok := x.args[0].(*colExpr); ok && len(col.parts) == 1 {
		part = dateParts[strings.ToLower(col.parts[0])]
	}
	switch part {
	case "year", "quarter", "month", "week", "day", "hour", "minute", "second", "millisecond":
	default:
		return nil, abortf(155, "It is not a recognized date_bucket option.").class(15)
	}
	args, err := c.bindAll(x.args[1:], sc)
	if err != nil {
		return nil, err
	}
	if args[0], err = c.coerce(args[0], tInt); err != nil {
		return nil, err
	}
	dt := args[1].t
	if !dt.isDateTime() {
		dt = tDateTime2
	}
	for i := range args[1:] {
		if args[i+1], err = c.coerce(args[i+1], dt); err != nil {
			return nil, err
		}
	}
	return compose(dt, args, func(x *ectx) (Value, error) {
		origin := baseDate
		vals := make([]Value, len(args))
		for i, a := range args {
			var err error
			if vals[i], err = a.eval(x); vals[i] == nil || err != nil {
				return nil, err
			}
		}
		if len(vals) > 2 {
			origin = vals[2].(time.Time)
		}
		n := vals[0].(int64)
		if n < 1 {
			return nil, errf(9834, "Invalid bucket width value passed to date_bucket function. Only positive values are allowed.")
		}
		return dateBucket(part, n, vals[1].(time.Time), origin, dt)
	}), nil
}

// dateBucket returns the start of the bucket that contains t. Buckets are n parts wide, and aligned
// to origin.
func dateBucket(part string, n int64, t, origin time.Time, dt typ) (Value, error) {
	count := dateDiff(part, origin, t) / n
	for {
		start, err := dateAdd(part, count*n, origin, dt)
		if err != nil {
			return nil, err
		}
		if s, ok := start.(time.Time); !ok || !s.After(t) {
			return start, nil
		}
		count--
	}
}
